import { createHash } from "node:crypto";
import type { ClientWorld } from "../client/client-world.ts";
import type { KvClient } from "../client/kv-client.ts";
import { lockOutcome } from "../client/locks.ts";
import { SessionPool } from "../client/session-pool.ts";
import { NO_SESSION } from "../client/session-writes.ts";
import {
  KV_LEASE_GRANT,
  KV_LOCK,
  type KvBranch,
  type KvLockArgs,
  type KvLockOk,
  KvStatus,
  type KvTxnOk,
} from "../gen/kv.ts";
import type { Caller } from "./callers.ts";

/**
 * The writes of one request. With an Idempotency-Key, their session and the names of their leases follow from it, so
 * any server sends the very same calls for it, and the store applies them once.
 */
export class Writes {
  private readonly kv: KvClient;
  private readonly world: ClientWorld;
  private readonly seed: string | undefined;

  constructor({ kv, world, user }: Caller, idempotencyKey: string | undefined) {
    this.kv = kv;
    this.world = world;
    // Two users who choose the same key have nothing to do with each other.
    this.seed = idempotencyKey === undefined ? undefined : JSON.stringify([user, idempotencyKey]);
  }

  get isIdempotent(): boolean {
    return this.seed !== undefined;
  }

  /** Unlike KV_PUT, it refuses a session that was used for other arguments. */
  transact(branches: readonly KvBranch[]): Promise<KvTxnOk> {
    return this.kv.transact(branches, {}, this.sessions());
  }

  lock(wanted: Omit<KvLockArgs, "session" | "sequence">): Promise<KvLockOk | "taken" | "lost"> {
    const args = { session: NO_SESSION, sequence: 0, ...wanted };
    return this.kv.write({}, KV_LOCK, lockOutcome, () => args, this.sessions());
  }

  /** @returns the id of the lease */
  async grant(ttlMs: number, endsWithKeys: boolean): Promise<string> {
    const lease =
      this.seed === undefined
        ? Buffer.from(this.world.bytes(8))
        : this.derived(`lease ${ttlMs} ${endsWithKeys}`);
    // A gateway to etcd ignores the first bit.
    lease[0]! &= 0x7f;
    const delivery = this.kv.delivery(KV_LEASE_GRANT, {});
    const { result } = await delivery.carryOut(KV_LEASE_GRANT, { lease, ttlMs, endsWithKeys });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    return lease.toString("hex");
  }

  private sessions(): SessionPool | undefined {
    return this.seed === undefined ? undefined : new SessionPool({ bytes: () => this.derived("session") });
  }

  private derived(purpose: string): Buffer {
    return createHash("sha256").update(`${purpose} ${this.seed}`).digest().subarray(0, 8);
  }
}
