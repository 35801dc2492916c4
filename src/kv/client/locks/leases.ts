/**
 * Grants, renews and revokes leases.
 * Tested in `test/kv/client/locks/ending.test.ts` and `test/system/clients/typescript.test.ts`.
 */
import {
  KV_LEASE_GRANT,
  KV_LEASE_KEYS,
  KV_LEASE_REVOKE,
  KV_LEASES,
  KvConsistency,
  KvStatus,
} from "../../gen/kv.ts";
import type { Deadline } from "../../platform/deadline.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { CALL_NAMES, CALL_OPTIONS, type KnownOptions, knownOptions } from "../arguments/known-options.ts";
import { checkedTtl, signalOf, throwIfAborted } from "../arguments/read-arguments.ts";
import type { Delivery } from "../calls/delivery.ts";
import { allowsAnotherCall, limitsWithin } from "../calls/delivery-limits.ts";
import { isOutage } from "../calls/try-failure.ts";
import type { ClientCore } from "../client-core.ts";
import type { ClientWorld } from "../client-world.ts";
import { KvUnavailableError } from "../errors.ts";
import { CLEANUP_WAIT_MS, RENEW_EVERY_MAX_MS, RENEW_PART } from "../policy.ts";
import { renewWithBackup } from "./backup-renewal.ts";
import { type Held, isFresh, KeepAlive, now } from "./keep-alive.ts";
import { leaseBytes } from "./lease-id.ts";
import { LeaseRenewals } from "./lease-renewals.ts";

/** The state of a lease on the servers. */
export interface KvLeaseState {
  /** The lease id, as 16 hex digits. */
  readonly id: string;
  readonly ttlMs: number;
  /** The time until the lease expires, unless it is renewed. */
  readonly leftMs: number;
  /** How many keys are bound to the lease. */
  readonly keys: number;
}

/** @internal One page of a lease's keys. */
export interface LeaseKeysPage {
  readonly state: KvLeaseState;
  /** How many of the lease's keys the caller may not read. */
  readonly hidden: number;
  readonly keys: readonly Buffer[];
  /** The `from` of the following page, if there is one. */
  readonly next: Buffer | undefined;
}

export interface KvLeaseOptions extends KvCallOptions {
  /** If false, the lease is not renewed automatically and expires after its TTL. Default: true. */
  readonly keepAlive?: boolean | undefined;
  /**
   * If true, the lease is revoked when its last key is deleted or attached to another lease. Default: false.
   */
  readonly endsWithKeys?: boolean | undefined;
}

const LEASE_OPTIONS: KnownOptions = knownOptions<KvLeaseOptions>({
  keepAlive: "flag",
  endsWithKeys: "flag",
  ...CALL_NAMES,
});

const ID_BYTES = 8;
const NONE = new Uint8Array(ID_BYTES);
const NO_KEY = new Uint8Array(0);

/**
 * Manages leases. A key that is attached to a lease is deleted when the owner stops renewing the lease. A
 * lease does not survive a long outage, so use `KvClient.register` for the address of a service.
 *
 * ```ts
 * await using lease = await kv.leases.grant(10_000);
 * await kv.put("uploads/7", "in progress", { lease });
 * ```
 */
export class KvLeases {
  private readonly core: ClientCore;
  private readonly renewals: LeaseRenewals;
  /** Backup calls have their own batches, because a batch fails over as early as its least patient renewal. */
  private readonly backups: LeaseRenewals;

  /** @internal */
  constructor(core: ClientCore) {
    this.core = core;
    this.renewals = new LeaseRenewals(core);
    this.backups = new LeaseRenewals(core);
  }

  /**
   * Creates a lease and renews it automatically until `end()` is called. `ttlMs` must be between 2 seconds
   * and 30 days.
   */
  async grant(ttlMs: number, options: KvLeaseOptions = {}): Promise<KvLease> {
    const { core } = this;
    const { keepAlive = true, endsWithKeys = false } = LEASE_OPTIONS.check(options);
    const validMs = checkedTtl(ttlMs);
    if (!keepAlive) {
      const lease = newLeaseId(core.world);
      const id = await this.create(lease, validMs, endsWithKeys, core.delivery(KV_LEASE_GRANT, options));
      return new KvLease(id, validMs, undefined, () => this.revoke(id));
    }
    return core.lifecycle.run(async () => {
      for (const deadline = core.deadlineOf(options); ;) {
        core.lifecycle.requireOpen();
        const held = { since: now(core.world), validMs };
        // A lease that is no longer fresh has no keys, and expires soon.
        const id = await this.create(
          newLeaseId(core.world),
          validMs,
          endsWithKeys,
          core.controlDelivery(KV_LEASE_GRANT, limitsWithin(deadline)),
        );
        if (isFresh(core.world, held)) return this.startRenewing(id, held, true);
        requireTime(deadline, validMs);
      }
    });
  }

  /**
   * @internal Creates a lease, and returns its id. The lease is not renewed.
   * @param lease  the id from `newLeaseId`. It is overwritten with a new one after an attempt that may still arrive, because
   *   that late copy could otherwise recreate the lease when it has ended (rule 6.19).
   */
  async create(
    lease: Buffer,
    ttlMs: number,
    endsWithKeys: boolean,
    delivery: Delivery = this.core.delivery(KV_LEASE_GRANT, {}),
  ): Promise<string> {
    const { core } = this;
    // A caller's own bytes need the same top bit as those of `newLeaseId`.
    lease[0]! &= 0x7f;
    const abandoned: Uint8Array[] = [];
    delivery.onUncertainRetry = () => {
      abandoned.push(Buffer.from(lease));
      lease.set(newLeaseId(core.world));
    };
    await this.createAs(lease, ttlMs, endsWithKeys, delivery);
    if (abandoned.length > 0) {
      const cleanup = core.controlDelivery(KV_LEASE_REVOKE, { inBackground: true });
      await core.lifecycle.cleanUp(cleanup.carryOut(KV_LEASE_REVOKE, { leases: abandoned, onlyLate: false }));
    }
    return lease.toString("hex");
  }

  /** @internal Creates a lease whose id is fixed. The id's top bit must be clear. */
  async createAs(
    lease: Uint8Array,
    ttlMs: number,
    endsWithKeys: boolean,
    delivery: Delivery = this.core.delivery(KV_LEASE_GRANT, {}),
  ): Promise<void> {
    const { result } = await delivery.carryOut(KV_LEASE_GRANT, { lease, ttlMs, endsWithKeys });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  }

  /**
   * Renews an existing lease automatically until `end()` is called. Returns undefined if the lease does not
   * exist.
   */
  async keep(id: string, options: KvCallOptions = {}): Promise<KvLease | undefined> {
    CALL_OPTIONS.check(options);
    const { world } = this.core;
    for (const deadline = this.core.deadlineOf(options); ;) {
      const since = now(world);
      const validMs = await this.renew(id, limitsWithin(deadline));
      if (validMs === undefined) return undefined;
      if (isFresh(world, { since, validMs })) return this.startRenewing(id, { since, validMs }, false);
      requireTime(deadline, validMs);
    }
  }

  /**
   * @internal Keeps renewing a lease through outages, since its TTL does not run while the cluster has no leader.
   *   Resolves when the servers report that the lease has ended, or when `signal` is aborted.
   */
  async renewUntilGone(id: string, options: KvCallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { outages } = this.core;
    const { signal } = options;
    const renew = async (): Promise<number | undefined> =>
      signal.aborted ? undefined : this.renew(id, { timeoutMs: options.timeoutMs });
    for (
      let ttlMs = await outages.outlastFullStore(options, renew);
      ttlMs !== undefined;
      ttlMs = await outages.outlastFullStore(options, renew)
    )
      await outages.pause(Math.min(ttlMs * RENEW_PART, RENEW_EVERY_MAX_MS), signal);
  }

  /** Renews a lease once. Returns its TTL in milliseconds, or undefined if it has expired or was revoked. */
  async renew(id: string, options: KvCallOptions = {}): Promise<number | undefined> {
    CALL_OPTIONS.check(options);
    const { core, renewals } = this;
    const renewal = {
      lease: leaseBytes(id),
      timeoutMs: core.timeoutOf(options),
      tryTimeoutMs: core.tryTimeoutMs,
    };
    const signal = signalOf(options);
    core.lifecycle.requireOpen();
    // A renewal with its own timeout or signal cannot be batched with others.
    const isShared = signal === undefined && options.timeoutMs === undefined;
    return core.lifecycle.run(async () =>
      isShared ? renewals.add(renewal) : (await renewals.send([renewal], signal))[0],
    );
  }

  /**
   * Revokes a lease and deletes its keys. Returns the number of deleted keys, or undefined if the lease does
   * not exist.
   */
  async revoke(id: string, options: KvCallOptions = {}): Promise<number | undefined> {
    CALL_OPTIONS.check(options);
    return revokeLease(this.core.delivery(KV_LEASE_REVOKE, options), id);
  }

  /** Lists all leases. */
  async *list(options: KvCallOptions = {}): AsyncGenerator<KvLeaseState, void> {
    CALL_OPTIONS.check(options);
    let from: string | undefined;
    do {
      const { leases, next } = await this.page(from, options);
      for (const lease of leases) {
        throwIfAborted(options);
        yield lease;
      }
      from = next;
    } while (from !== undefined);
  }

  /** @internal Reads one page of leases. `next` is the `from` of the following page, if there is one. */
  async page(
    from: string | undefined,
    options: KvCallOptions = {},
  ): Promise<{ leases: KvLeaseState[]; next: string | undefined }> {
    const delivery = this.core.delivery(KV_LEASES, options);
    const args = {
      from: from === undefined ? NONE : leaseBytes(from),
      consistency: KvConsistency.KV_LINEARIZABLE,
    };
    const { result } = await delivery.carryOut(KV_LEASES, args);
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    const leases = result.ok.leases.map(({ lease, ...state }) => ({
      id: Buffer.from(lease).toString("hex"),
      ...state,
    }));
    const next = Buffer.from(result.ok.next);
    return { leases, next: next.equals(NONE) ? undefined : next.toString("hex") };
  }

  /** @internal Reads one page of a lease's keys. Returns undefined if the lease does not exist. */
  async keysPage(id: string, from: Uint8Array = NO_KEY): Promise<LeaseKeysPage | undefined> {
    const delivery = this.core.delivery(KV_LEASE_KEYS, {});
    const { result } = await delivery.carryOut(KV_LEASE_KEYS, {
      lease: leaseBytes(id),
      spans: [{ start: NO_KEY, end: NO_KEY }],
      from,
      consistency: KvConsistency.KV_LINEARIZABLE,
    });
    if (result.status === KvStatus.KV_GONE) return undefined;
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    const { state, hidden, keys, next } = result.ok;
    return {
      state: { id, ttlMs: state.ttlMs, leftMs: state.leftMs, keys: state.keys },
      hidden,
      keys: keys.map((key) => Buffer.from(key)),
      next: next.length === 0 ? undefined : Buffer.from(next),
    };
  }

  /** @internal Like `renew`, but asks the next server early enough for a lease with this TTL. */
  renewInTime(id: string, ttlMs: number, timeoutMs: number): Promise<number | undefined> {
    return renewWithBackup(this.core, { ttlMs, timeoutMs }, ({ isBackup, ...limits }) =>
      (isBackup ? this.backups : this.renewals).add({ lease: leaseBytes(id), inBackground: true, ...limits }),
    );
  }

  /** @internal Renews a lease that does not exist. That needs a leader, changes nothing, and waits in no queue. */
  isClusterDown(timeoutMs: number): Promise<boolean> {
    const id = newLeaseId(this.core.world).toString("hex");
    return this.renewInTime(id, timeoutMs, timeoutMs).then(() => false, isOutage);
  }

  /** @param isOwn  true if this client created the lease, and therefore revokes it at shutdown */
  private startRenewing(id: string, held: Held, isOwn: boolean): KvLease {
    const { core } = this;
    core.lifecycle.requireOpen();
    const alive = new KeepAlive(core, `the lease ${id}`, held, (timeoutMs) =>
      this.renewInTime(id, held.validMs, timeoutMs),
    );
    const revoke = (): Promise<void> => {
      const waitMs = alive.signal.aborted ? CLEANUP_WAIT_MS : core.timeoutMs;
      const delivery = core.controlDelivery(KV_LEASE_REVOKE, {}, { writes: core.writes });
      return core.lifecycle.cleanUp(revokeLease(delivery, id), waitMs);
    };
    if (isOwn) alive.releaseAtShutdown = () => void revoke();
    return new KvLease(id, held.validMs, alive, revoke);
  }
}

/** Returns a random lease id. Its top bit is clear, because a gateway drops it, and would list the lease under another id. */
export function newLeaseId(world: ClientWorld): Buffer {
  const lease = Buffer.from(world.bytes(ID_BYTES));
  lease[0]! &= 0x7f;
  return lease;
}

export async function revokeLease(delivery: Delivery, id: string): Promise<number | undefined> {
  const args = { leases: [leaseBytes(id)], onlyLate: false };
  const { result } = await delivery.carryOut(KV_LEASE_REVOKE, args);
  if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  return result.ok.ended === 0 ? undefined : result.ok.deleted;
}

/** Throws a `KvUnavailableError` if there is no time to replace a lease that was granted too slowly. */
export function requireTime(deadline: Deadline, ttlMs: number): void {
  if (!allowsAnotherCall(deadline))
    throw new KvUnavailableError(
      `the servers responded too slowly for a TTL of ${ttlMs} ms; use a longer TTL`,
      [],
    );
}

/** A lease that this client holds. */
export class KvLease {
  /** The lease id, as 16 hex digits. */
  readonly id: string;
  /** The TTL of the lease in milliseconds. */
  readonly ttlMs: number;
  private readonly alive: KeepAlive | undefined;
  private readonly revoke: () => Promise<unknown>;

  /** @internal See `KvLeases.grant`. */
  constructor(id: string, ttlMs: number, alive: KeepAlive | undefined, revoke: () => Promise<unknown>) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.alive = alive;
    this.revoke = revoke;
  }

  /** Aborted if the lease cannot be renewed. Its keys have then been deleted, or soon will be. */
  get signal(): AbortSignal {
    return this.alive?.signal ?? new AbortController().signal;
  }

  /** Revokes the lease and deletes its keys. If no server responds, the lease expires after its TTL. */
  async end(): Promise<void> {
    this.alive?.end();
    await this.revoke().catch(() => {});
  }

  /** Calls `end()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }
}
