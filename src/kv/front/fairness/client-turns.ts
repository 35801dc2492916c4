import type { ConnectionTurns } from "../../../oncrpc/connection-budget.ts";
import { UPLOAD_BYTES } from "../../../oncrpc/policy.ts";
import type { RpcConnection } from "../../../oncrpc/server/rpc-connection.ts";
import { KV_PROGRAM } from "../../gen/kv.ts";
import { isLongPoll, renewsLease } from "../../protocol/procedures.ts";
import { URGENT_BYTES_MAX } from "../policy.ts";
import type { TurnBudget, TurnShare } from "./turn-budget.ts";

/** The offsets of two fields in a call message (RFC 5531 §9). */
const PROGRAM_AT = 12;
const PROCEDURE_AT = 20;

/** Whether a message is a small call that renews leases or a lock, and does not wait. */
export function isRenewal(message: Uint8Array): boolean {
  const { length } = message;
  if (length < PROCEDURE_AT + 4 || length > URGENT_BYTES_MAX || wordAt(message, PROGRAM_AT) !== KV_PROGRAM)
    return false;
  const procedure = wordAt(message, PROCEDURE_AT);
  // For a long poll, require that the wait time, which is the message's last four bytes, is 0.
  return renewsLease(procedure) && (!isLongPoll(procedure) || wordAt(message, length - 4) === 0);
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

/** The CPU time that one connection uses. Renewals are its urgent calls, and other servers never wait for a turn. */
export class ClientTurns implements ConnectionTurns {
  /** Whether the connection's last call, apart from pings, renewed a lease or a lock. */
  carriesUrgentCalls = false;
  private readonly budget: TurnBudget;
  private readonly share: TurnShare;
  private readonly connection: RpcConnection;

  constructor(budget: TurnBudget, share: TurnShare, connection: RpcConnection) {
    this.budget = budget;
    this.share = share;
    this.connection = connection;
  }

  get isThrottled(): boolean {
    return this.share.isThrottled;
  }

  takeStep(): boolean {
    return this.connection.isKept === true || this.budget.takeStep(this.share);
  }

  takeUrgentStep(call: Uint8Array): boolean {
    return isRenewal(call) && this.budget.takeUrgentStep();
  }

  endSteps(): void {
    this.budget.endSteps();
  }

  noteSending(bytes: number): void {
    this.share.hasSentBulk ||= bytes > UPLOAD_BYTES;
    this.budget.noteSending(bytes);
  }

  /** Runs synchronous work within this connection's share of CPU time, ahead of its calls that have not started yet. */
  run<Result>(work: () => Result): Promise<Result> {
    return this.share.run(work);
  }
}
