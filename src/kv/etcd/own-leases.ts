import { KV_SESSION_MIN_MS } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import type { EtcdClient } from "./client.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { recordGrant } from "./grant-records.ts";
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

/** Converts a TTL to etcd's whole seconds. It rounds up, because a lease must not expire early. */
export function ttlSeconds(ttlMs: number): number {
  return Math.ceil(ttlMs / 1_000);
}

/** How long session records are attached to the same lease before a new lease is granted. */
const USE_MS = 60_000;
/**
 * The limit on sessions per lease. For each put, etcd checks a non-root user's permission on every key of the lease.
 */
const SESSIONS_MAX = 500;

export class OwnLeases {
  private readonly etcd: EtcdClient;
  private readonly random: Random;
  private current:
    | {
        readonly id: Promise<string>;
        readonly sinceMs: number;
        readonly sinceDayMs: number;
        readonly isRecorded: boolean;
        readonly sessions: Set<string>;
      }
    | undefined;

  constructor(etcd: EtcdClient, random: Random) {
    this.etcd = etcd;
    this.random = random;
  }

  async grant(call: EtcdCall, kind: OwnLeaseKind, ttlMs: number): Promise<string> {
    for (;;) {
      const id = String((MARKS[kind] << 32n) + BigInt(this.random.identifier() % 2 ** 32));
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
    const { clock } = this.etcd;
    const sinceMs = clock.nowMs();
    const sinceDayMs = clock.timeOfDayMs();
    let { current } = this;
    // Check both clocks: the monotonic clock stops while the machine sleeps, and the wall clock can be set back.
    if (
      current === undefined ||
      current.isRecorded !== isRecorded ||
      Math.max(sinceMs - current.sinceMs, sinceDayMs - current.sinceDayMs) > USE_MS ||
      current.sessions.size >= SESSIONS_MAX
    ) {
      const id = this.grantForSessions(isRecorded);
      id.catch(() => this.forget(id));
      current = { id, sinceMs, sinceDayMs, isRecorded, sessions: new Set() };
      this.current = current;
    }
    current.sessions.add(recordKey.toString());
    return current.id;
  }

  /** Checks whether a lease from `forSession` has been revoked. If so, the next session gets a new lease. */
  async isLost(call: EtcdCall, lease: Promise<string>): Promise<boolean> {
    const { grantedTtl } = await this.etcd.ask(call, "repeatable", LEASE_TIME_TO_LIVE, { id: await lease });
    if (grantedTtl === "0") this.forget(lease);
    return grantedTtl === "0";
  }

  private async grantForSessions(isRecorded: boolean): Promise<string> {
    const call = this.etcd.newCall();
    const id = await this.grant(call, "sessions", 2 * KV_SESSION_MIN_MS);
    if (isRecorded) await recordGrant(this.etcd, call, id);
    return id;
  }

  private forget(lease: Promise<string>): void {
    if (this.current?.id === lease) this.current = undefined;
  }
}
