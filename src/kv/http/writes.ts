import { createHash } from "node:crypto";
import type { ClientWorld } from "../client/client-world.ts";
import type { KvClient } from "../client/kv-client.ts";
import { joinQueue } from "../client/lock-queue.ts";
import { SessionPool } from "../client/session-pool.ts";
import type { KvBranch, KvLockArgs, KvLockOk, KvTxnOk } from "../gen/kv.ts";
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
    return joinQueue(this.kv.core, wanted, {}, this.sessions());
  }

  /** @returns the id of the lease */
  async grant(ttlMs: number, endsWithKeys: boolean): Promise<string> {
    const lease =
      this.seed === undefined
        ? Buffer.from(this.world.bytes(8))
        : this.derived(`lease ${ttlMs} ${endsWithKeys}`);
    return this.kv.leases.create(lease, ttlMs, endsWithKeys);
  }

  private sessions(): SessionPool | undefined {
    return this.seed === undefined ? undefined : new SessionPool({ bytes: () => this.derived("session") });
  }

  private derived(purpose: string): Buffer {
    return createHash("sha256").update(`${purpose} ${this.seed}`).digest().subarray(0, 8);
  }
}
