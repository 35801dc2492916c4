import { KV_SESSION_MIN_MS } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import type { EtcdClient } from "./client.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { recordGrant } from "./grant-records.ts";
import { SESSION_LEASE_USE_MS, SESSIONS_PER_LEASE_MAX } from "./policy.ts";
import { LEASE_GRANT, LEASE_REVOKE, LEASE_TIME_TO_LIVE } from "./protocol.ts";

/**
 * The gateways' internal leases, marked by the first four bytes of their ids. Clients can neither list nor use them.
 */

/** The id prefixes of internal leases: "Sund" and "Sunl" in ASCII. */
const MARKS = { sessions: 0x5375_6e64n, place: 0x5375_6e6cn };

export type OwnLeaseKind = keyof typeof MARKS;

export function isOwnLease(id: string, kind?: OwnLeaseKind): boolean {
  if (id === "0") return false;
  const mark = BigInt(id) >> 32n;
  return kind === undefined ? Object.values(MARKS).includes(mark) : mark === MARKS[kind];
}

/**
 * Whether a lock entry with this lease can have a limit above 1. Only its record proves that, because stored leases
 * from before release 1.1.0 can have odd ids too. An even id saves the request for the record.
 */
export function mayHaveLimit(id: string): boolean {
  return BigInt(id) % 2n === 1n;
}

/** Converts a TTL to etcd's whole seconds. It rounds up, because a lease must not expire early. */
export function ttlSeconds(ttlMs: number): number {
  return Math.ceil(ttlMs / 1_000);
}

/** A lease that holds the records of a few sessions. */
interface SharedLease {
  readonly id: Promise<string>;
  readonly isRecorded: boolean;
  sessions: number;
}

export class OwnLeases {
  private readonly etcd: EtcdClient;
  private readonly random: Random;
  /** The lease of each session that has written since `sinceMs`, by the key of its record. */
  private readonly bySession = new Map<string, SharedLease>();
  /** The lease that new sessions join. */
  private newest: SharedLease | undefined;
  /** The ids of leases that could not be granted or have been revoked. */
  private readonly lost = new WeakSet<Promise<string>>();
  private sinceMs = Number.NEGATIVE_INFINITY;
  private sinceDayMs = Number.NEGATIVE_INFINITY;

  constructor(etcd: EtcdClient, random: Random) {
    this.etcd = etcd;
    this.random = random;
  }

  /** @param hasLimit  whether the lease is for a lock entry with a limit above 1. See `mayHaveLimit`. */
  async grant(call: EtcdCall, kind: OwnLeaseKind, ttlMs: number, hasLimit: boolean = false): Promise<string> {
    for (;;) {
      const number = 2 * (this.random.identifier() % 2 ** 31) + Number(hasLimit);
      const id = String((MARKS[kind] << 32n) + BigInt(number));
      const granting = this.etcd.ask(call, "repeatable", LEASE_GRANT, { id, ttl: ttlSeconds(ttlMs) });
      if ((await granting.catch(unless("LEASE_EXISTS"))) !== undefined) return id;
    }
  }

  /** Revokes a lease in the background. If that fails, the lease expires later. */
  discard(id: string): void {
    this.etcd.ask(this.etcd.newCall(), "repeatable", LEASE_REVOKE, { id }).catch(() => {});
  }

  /**
   * Returns a shared lease for a session record. The lease lasts well beyond KV_SESSION_MIN_MS from now.
   * @param isRecorded whether the lease's grant must be recorded, which `GatewaySecrets` needs in a store with permissions
   */
  forSession(recordKey: Buffer, isRecorded: boolean = false): Promise<string> {
    this.forgetOldLeases();
    const isUsable = (lease: SharedLease | undefined): lease is SharedLease =>
      lease?.isRecorded === isRecorded && !this.lost.has(lease.id);
    const name = recordKey.toString("latin1");
    const own = this.bySession.get(name);
    if (isUsable(own)) return own.id;
    if (!isUsable(this.newest) || this.newest.sessions === SESSIONS_PER_LEASE_MAX) {
      const id = this.grantForSessions(isRecorded);
      id.catch(() => this.lost.add(id));
      this.newest = { id, isRecorded, sessions: 0 };
    }
    this.newest.sessions += 1;
    this.bySession.set(name, this.newest);
    return this.newest.id;
  }

  /** Checks whether a lease from `forSession` has been revoked. If so, its sessions get a new lease. */
  async isLost(call: EtcdCall, lease: Promise<string>): Promise<boolean> {
    const { grantedTtl } = await this.etcd.ask(call, "repeatable", LEASE_TIME_TO_LIVE, { id: await lease });
    if (grantedTtl === "0") this.lost.add(lease);
    return grantedTtl === "0";
  }

  private async grantForSessions(isRecorded: boolean): Promise<string> {
    const call = this.etcd.newCall();
    const id = await this.grant(call, "sessions", 2 * KV_SESSION_MIN_MS);
    await recordGrant(this.etcd, call, id, { isRecorded, endsWithKeys: false });
    return id;
  }

  private forgetOldLeases(): void {
    const { clock } = this.etcd;
    const nowMs = clock.nowMs();
    const dayMs = clock.timeOfDayMs();
    // Check both clocks: the monotonic clock stops while the machine sleeps, and the wall clock can be set back.
    if (Math.max(nowMs - this.sinceMs, dayMs - this.sinceDayMs) <= SESSION_LEASE_USE_MS) return;
    this.bySession.clear();
    this.newest = undefined;
    this.sinceMs = nowMs;
    this.sinceDayMs = dayMs;
  }
}
