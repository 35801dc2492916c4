import {
  KV_LEASE_GRANT,
  KV_LEASE_RENEW,
  KV_LEASE_REVOKE,
  KV_LEASES,
  KV_LEASES_MAX,
  KvConsistency,
  KvStatus,
} from "../gen/kv.ts";
import type { KvCall } from "../procedures.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvCallOptions, KvLeaseId } from "./call-options.ts";
import type { Delivery } from "./delivery.ts";
import { type Held, KeepAlive, type Keeping, now, type Renew } from "./keep-alive.ts";
import { LEASE_OPTIONS } from "./known-options.ts";
import type { Outages } from "./outages.ts";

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

export interface KvLeaseOptions extends KvCallOptions {
  /** If false, the lease is not renewed automatically and expires after its TTL. Default: true. */
  readonly keepAlive?: boolean;
  /**
   * If true, the lease is revoked when its last key is deleted or attached to another lease. Default: false.
   */
  readonly endsWithKeys?: boolean;
}

export interface LeaseParts extends Keeping {
  readonly outages: Outages;
  readonly deliver: (call: KvCall, options: KvCallOptions) => Delivery;
}

const ID_BYTES = 8;
const ID = /^[0-9a-f]{16}$/;
const NONE = new Uint8Array(ID_BYTES);
/** Renewals that are due at about the same time are sent together. */
const GATHER_MS = 10;
/** Timers stand still while the machine sleeps. */
const RENEW_EVERY_MAX_MS = 60_000;

/** @throws RangeError for a text that is not a lease id */
export function leaseBytes(lease: KvLeaseId): Uint8Array {
  const id = typeof lease === "string" ? lease : lease.id;
  if (!ID.test(id) || /^0+$/.test(id))
    throw new ArgumentError(`lease must be 16 hex digits, not all zero; got "${id}"`);
  return Buffer.from(id, "hex");
}

/**
 * Manages leases. A key that is attached to a lease is deleted when the owner stops renewing the lease. A
 * typical use is to register the address of a service.
 *
 * ```ts
 * await using lease = await kv.leases.grant(10_000);
 * await kv.put("services/web/1", "10.0.0.7:80", { lease });
 * ```
 */
export class KvLeases {
  private readonly parts: LeaseParts;
  private readonly renewals: Renewals;

  /** @internal */
  constructor(parts: LeaseParts) {
    this.parts = parts;
    this.renewals = new Renewals(parts);
  }

  /**
   * Creates a lease and renews it automatically until `end()` is called. `ttlMs` must be between 2 seconds
   * and 30 days.
   */
  async grant(ttlMs: number, options: KvLeaseOptions = {}): Promise<KvLease> {
    const { world, deliver } = this.parts;
    LEASE_OPTIONS.check(options);
    const lease = world.bytes(ID_BYTES);
    // A gateway to etcd ignores the first bit, and would list the lease under another name.
    lease[0]! &= 0x7f;
    const since = now(world);
    const delivery = deliver(KV_LEASE_GRANT, options);
    const { keepAlive = true, endsWithKeys = false } = options;
    const { result } = await delivery.carryOut(KV_LEASE_GRANT, { lease, ttlMs, endsWithKeys });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    const id = Buffer.from(lease).toString("hex");
    return this.leaseOf(id, ttlMs, keepAlive ? since : undefined);
  }

  /**
   * Renews an existing lease automatically until `end()` is called. Returns undefined if the lease does not
   * exist.
   */
  async keep(id: string): Promise<KvLease | undefined> {
    const since = now(this.parts.world);
    const ttlMs = await this.renew(id);
    return ttlMs === undefined ? undefined : this.leaseOf(id, ttlMs, since);
  }

  /**
   * @internal Renews a lease, whatever outages there are: its time stands still while the cluster has no leader.
   * @returns when the servers say that it has ended, or `signal` is aborted
   */
  async renewUntilGone(id: string, options: KvCallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { outages } = this.parts;
    const { signal } = options;
    const renew = async (): Promise<number | undefined> =>
      signal.aborted ? undefined : this.renew(id, options);
    for (
      let ttlMs = await outages.outlast(options, renew);
      ttlMs !== undefined;
      ttlMs = await outages.outlast(options, renew)
    )
      await outages.pause(Math.min(ttlMs / 3, RENEW_EVERY_MAX_MS), signal);
  }

  /** Renews a lease once. Returns its TTL in milliseconds, or undefined if it has expired or was revoked. */
  async renew(id: string, options: KvCallOptions = {}): Promise<number | undefined> {
    leaseBytes(id);
    const ttlMs = await this.renewals.add(id, options.timeoutMs);
    return ttlMs === 0 ? undefined : ttlMs;
  }

  /**
   * Revokes a lease and deletes its keys. Returns the number of deleted keys, or undefined if the lease does
   * not exist.
   */
  async revoke(id: string, options: KvCallOptions = {}): Promise<number | undefined> {
    const delivery = this.parts.deliver(KV_LEASE_REVOKE, options);
    const args = { leases: [leaseBytes(id)], onlyLate: false };
    const { result } = await delivery.carryOut(KV_LEASE_REVOKE, args);
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    return result.ok.ended === 0 ? undefined : result.ok.deleted;
  }

  /** Lists all leases. */
  async *list(options: KvCallOptions = {}): AsyncGenerator<KvLeaseState, void> {
    const consistency = KvConsistency.KV_LINEARIZABLE;
    let from: Uint8Array = NONE;
    do {
      const delivery = this.parts.deliver(KV_LEASES, options);
      const { result } = await delivery.carryOut(KV_LEASES, { from, consistency });
      if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
      for (const { lease, ...state } of result.ok.leases)
        yield { id: Buffer.from(lease).toString("hex"), ...state };
      from = result.ok.next;
    } while (Buffer.compare(from, NONE) !== 0);
  }

  /** @param since  when it was renewed last; undefined: it is not renewed any more */
  private leaseOf(id: string, ttlMs: number, since: Held["since"] | undefined): KvLease {
    const renew: Renew = (timeoutMs) => this.renew(id, { timeoutMs });
    const alive =
      since === undefined
        ? undefined
        : new KeepAlive(this.parts, `the lease ${id}`, { since, validMs: ttlMs }, renew);
    return new KvLease(id, ttlMs, alive, () => this.revoke(id));
  }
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

interface Renewal {
  readonly id: string;
  readonly timeoutMs: number | undefined;
  readonly resolve: (ttlMs: Promise<number>) => void;
}

/** Batches many renewals into one call. */
class Renewals {
  private readonly parts: LeaseParts;
  private waiting: Renewal[] = [];

  constructor(parts: LeaseParts) {
    this.parts = parts;
  }

  /** Resolves with the time for which the lease lives; 0: it has ended. */
  add(id: string, timeoutMs: number | undefined): Promise<number> {
    return new Promise((resolve) => {
      if (this.waiting.length === 0) this.parts.world.after(GATHER_MS, () => this.send());
      this.waiting.push({ id, timeoutMs, resolve });
      if (this.waiting.length === KV_LEASES_MAX) this.send();
    });
  }

  private send(): void {
    const { waiting } = this;
    if (waiting.length === 0) return;
    this.waiting = [];
    const renewed = this.renew(waiting);
    waiting.forEach(({ resolve }, at) => {
      resolve(renewed.then((ttlMs) => ttlMs[at]!));
    });
  }

  /** The renewal with the shortest time-out decides how soon another server is tried. */
  private async renew(renewals: readonly Renewal[]): Promise<readonly number[]> {
    const timeoutMs = Math.min(...renewals.map(({ timeoutMs: ms = Number.POSITIVE_INFINITY }) => ms));
    const delivery = this.parts.deliver(KV_LEASE_RENEW, Number.isFinite(timeoutMs) ? { timeoutMs } : {});
    const leases = renewals.map(({ id }) => Buffer.from(id, "hex"));
    const { result } = await delivery.carryOut(KV_LEASE_RENEW, { leases });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    return result.ok.ttlMs;
  }
}
