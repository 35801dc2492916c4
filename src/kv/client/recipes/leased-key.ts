import {
  KV_LEASE_GRANT,
  KV_LEASE_MIN_MS,
  KV_LEASE_REVOKE,
  KV_TXN,
  KvField,
  KvOpKind,
  KvRelation,
} from "../../gen/kv.ts";
import { Deadline } from "../../platform/deadline.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { checkedTtl, throwIfAborted } from "../arguments/read-arguments.ts";
import type { Job } from "../calls/job.ts";
import { NO_SESSION, transactionOutcome, writeInSession } from "../calls/session-writes.ts";
import { leaseBytes } from "../locks/lease-id.ts";
import { newLeaseId, revokeLease } from "../locks/leases.ts";
import { CLEANUP_WAIT_MS, RENEW_EVERY_MAX_MS, RENEW_PART } from "../policy.ts";
import type { Store } from "./store.ts";

export interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * The successive leases of a registered key. `KvRegistration` and `kv_client put --ttl -- COMMAND` each decide when
 * the key is put again.
 */
export class LeasedKey {
  readonly ttlMs: number;
  /** The id of the latest lease, as long as that lease may exist. */
  lease: string | undefined;
  private readonly store: Store;
  private granting: Promise<string> | undefined;
  /** The time just before the latest successful grant or renewal was sent. */
  private renewedMs = Number.NEGATIVE_INFINITY;

  constructor(store: Store, ttlMs: number) {
    this.store = store;
    this.ttlMs = checkedTtl(ttlMs);
  }

  /** True if the lease cannot have expired yet. */
  get isRenewed(): boolean {
    return this.store.core.world.bootMs() - this.renewedMs < this.ttlMs;
  }

  /** Creates a new lease, and calls `write` to put the key with it. */
  async put<Result>(write: (lease: string) => Promise<Result>, limits: KvCallOptions = {}): Promise<Result> {
    const { core, leases } = this.store;
    // Revoke the previous lease first. A put that reported an error may still have created the key with that lease, and
    // the key would then seem to belong to another client.
    await this.revoke(limits);
    throwIfAborted(limits);
    const id = newLeaseId(core.world);
    const sentMs = core.world.bootMs();
    this.lease = id.toString("hex");
    // Send the grant without the abort signal. A cancelled grant could still arrive after the lease's revocation.
    const delivery = core.controlDelivery(KV_LEASE_GRANT, { ...limits, signal: undefined });
    this.granting = leases.create(id, this.ttlMs, false, delivery).finally(() => {
      this.lease = id.toString("hex");
    });
    await new Deadline(core.world, Number.POSITIVE_INFINITY, limits.signal).race(this.granting);
    throwIfAborted(limits);
    const lease = await this.granting;
    this.renewedMs = sentMs;
    core.prepareFailover();
    return write(lease);
  }

  /** Renews the lease through outages of any length. Resolves when the lease has ended or `signal` is aborted. */
  async renewUntilGone(signal: AbortSignal, job?: Job): Promise<void> {
    const { lease, ttlMs } = this;
    const { core, leases } = this.store;
    const renew = async (): Promise<boolean> => {
      const sentMs = core.world.bootMs();
      const exists =
        !signal.aborted && (await leases.renewInTime(lease!, ttlMs, core.timeoutMs)) !== undefined;
      if (exists && this.lease === lease) this.renewedMs = sentMs;
      return exists;
    };
    do {
      const dueMs = this.renewedMs + Math.min(ttlMs * RENEW_PART, RENEW_EVERY_MAX_MS);
      await core.outages.pause(Math.max(0, dueMs - core.world.bootMs()), signal);
    } while (!signal.aborted && (await core.outages.outlastFullStore({ signal, job }, renew)));
  }

  async revoke(limits: KvCallOptions = {}): Promise<void> {
    if (this.lease === undefined) return;
    await this.granting?.catch(() => {});
    const { lease } = this;
    if (lease === undefined) return;
    await revokeLease(this.store.core.controlDelivery(KV_LEASE_REVOKE, limits), lease);
    this.lease = undefined;
  }

  /**
   * Revokes the lease, after 2 s in the background (rule 8.8). If no server responds, the lease expires after its TTL.
   * @param shared  the pair of a shared registration, which other processes get time to take over
   */
  async end(shared?: Pair): Promise<void> {
    const { lifecycle, timeoutMs, connections } = this.store.core;
    // Skip the revocation if the client has never reached a server, because it would only delay the caller's error.
    if (!connections.data.shared.hasReachedServer) return;
    const limits = { timeoutMs: this.isRenewed ? timeoutMs : Math.min(timeoutMs, CLEANUP_WAIT_MS) };
    const ending = shared === undefined ? this.revoke(limits) : this.handOver(shared, limits);
    await lifecycle.cleanUp(ending);
  }

  /** Moves the key to a lease with the shortest TTL, and revokes the current lease. This also works during a shutdown. */
  private async handOver({ key, value }: Pair, limits: KvCallOptions): Promise<void> {
    const { core, leases } = this.store;
    if (this.lease === undefined) return;
    const own = leaseBytes(this.lease);
    const lease = newLeaseId(core.world);
    await leases.create(lease, KV_LEASE_MIN_MS, false, core.controlDelivery(KV_LEASE_GRANT, limits));
    const target = { key, end: new Uint8Array(), number: 0 };
    const branches = [
      {
        checks: [{ ...target, field: KvField.KV_KEY_LEASE, relation: KvRelation.KV_EQUAL, value: own }],
        ops: [{ ...target, kind: KvOpKind.KV_OP_PUT, value, lease }],
      },
      { checks: [], ops: [] },
    ];
    const delivery = core.controlDelivery(KV_TXN, limits, { usesQueue: false });
    const args = { session: NO_SESSION, sequence: 0, branches };
    await writeInSession(core.sessions, delivery, KV_TXN, args, transactionOutcome);
    await this.revoke(limits);
  }
}
