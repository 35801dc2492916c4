import type { PendingResult } from "../../../oncrpc/pending-result.ts";
import type { Term } from "../../../raft/index.ts";
import { KvStatus } from "../../gen/kv.ts";
import type { KvCall } from "../../protocol/procedures.ts";
import { refusal, statusText } from "../../protocol/refusal.ts";
import { type WaitCause, withCause } from "../../protocol/write-waits.ts";
import type { WriteResult } from "../state/writes.ts";
import type { Reader } from "../store/cold/disk-queue.ts";

/** The outcome of a write: a local result, or the leader's encoded response if the write was forwarded. */
export type WriteAnswer = WriteResult | Uint8Array;

/** The procedure of a write, and what it may need from the disk. */
export interface WriteCall extends KvCall {
  /** The most records that applying it reads. Default: 0. */
  readonly reads?: number | undefined;
  /** The connection whose turns at the disk are used to read a transaction's results. */
  readonly reader?: Reader;
}

/** A client's write that has not been answered yet. */
export interface PendingWrite {
  readonly procedure: WriteCall;
  /** The version of the permissions against which the client was checked. See `Command`. */
  readonly rightsVersion: number;
  /** The user of the client's certificate. See `Command`. */
  readonly user: string;
  /** The encoded command. Each proposal overwrites its timestamp, which is safe because the log makes a copy. */
  command: Buffer;
  /** Whether the write is safe to retry after an attempt that may have been applied, as it is with a session. */
  readonly exactlyOnce: boolean;
  readonly deadlineMs: number;
  /** The wall-clock time at which the write was received. */
  readonly takenAtMs: number;
  /** The caller's pending result, which is resolved with the return value of `reply`. */
  readonly result: Pick<PendingResult<unknown>, "resolve">;
  readonly reply: (answer: WriteAnswer) => unknown;
  /** The term in which this server last proposed the write, or 0 if it never did. */
  term: Term;
  /** Whether an earlier attempt may have been applied. */
  uncertain: boolean;
}

export function answer(write: PendingWrite, answered: WriteAnswer): void {
  write.result.resolve(write.reply(answered));
}

export function giveUpUncertain(write: PendingWrite, cause?: WaitCause): void {
  write.uncertain = true;
  giveUp(write, cause);
}

/** @param cause  what the write has waited for, if it has timed out */
export function giveUp(write: PendingWrite, cause?: WaitCause): void {
  answer(write, refusalAfterWait(uncertainOr(write, KvStatus.KV_UNAVAILABLE), cause));
}

export function giveUpBusy(write: PendingWrite, cause?: WaitCause): void {
  answer(write, refusalAfterWait(uncertainOr(write, KvStatus.KV_BUSY), cause));
}

/** The usual message of KV_UNAVAILABLE says that there is no majority, which is true only if there is no leader. */
export function refusalAfterWait<Status extends KvStatus>(
  status: Status,
  cause: WaitCause | undefined,
): ReturnType<typeof refusal<Status>> {
  if (status !== KvStatus.KV_UNAVAILABLE) return refusal(status, withCause(statusText(status), cause));
  if (cause === undefined || cause === "leader") return refusal(status);
  return refusal(status, withCause("timed out: nothing was written", cause));
}

/** Returns the failure `status`, or KV_UNCERTAIN if an earlier attempt at the write may have been applied. */
export function uncertainOr<Status extends KvStatus>(
  write: PendingWrite,
  status: Status,
): Status | typeof KvStatus.KV_UNCERTAIN {
  return write.uncertain ? KvStatus.KV_UNCERTAIN : status;
}

/** Whether the last attempt's status is the write's definite outcome, taking earlier attempts into account. */
export function isDefiniteOutcome(write: PendingWrite, status: KvStatus): boolean {
  switch (status) {
    case KvStatus.KV_OK:
    case KvStatus.KV_NOT_FOUND:
    case KvStatus.KV_CONFLICT:
    case KvStatus.KV_INVALID:
    case KvStatus.KV_SEQUENCE_OLD:
      // The outcome is definite. These statuses come after the session check, which detects an applied earlier attempt
      // unless the client has since moved on to a later write.
      return true;
    default:
      // Any other status is definite only if no earlier attempt may have been applied. That includes
      // KV_SESSION_EXPIRED: the earlier attempt may still arrive, after a delayed write that opens the session.
      return !write.uncertain;
  }
}
