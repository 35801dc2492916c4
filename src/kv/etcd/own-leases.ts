import { KV_SESSION_MIN_MS } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import type { EtcdClient } from "./client.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { LEASE_GRANT, LEASE_REVOKE, LEASE_TIME_TO_LIVE } from "./protocol.ts";

/*
 * Leases that the gateways take for themselves. The first four bytes of their ids say so; clients can neither
 * see nor name them.
 */

/** "Sund" and "Sunl" */
const MARKS = { sessions: 0x5375_6e64n, place: 0x5375_6e6cn };

export type OwnLeaseKind = keyof typeof MARKS;

export function isOwnLease(id: string, kind?: OwnLeaseKind): boolean {
  if (id === "0") return false;
  const mark = BigInt(id) >> 32n;
  return kind === undefined ? Object.values(MARKS).includes(mark) : mark === MARKS[kind];
}

/** etcd counts whole seconds, and a lease must not end early. */
export function ttlSeconds(ttlMs: number): number {
  return Math.ceil(ttlMs / 1_000);
}

/** A lease takes the records of sessions for this long, … */
const USE_MS = 60_000;
/** … or this many sessions: for each put, etcd checks a non-root user's permission on every key of the lease. */
const SESSIONS_MAX = 500;

export class OwnLeases {
  private readonly etcd: EtcdClient;
  private readonly random: Random;
  private current:
    | {
        readonly id: Promise<string>;
        readonly sinceMs: number;
        readonly sinceDayMs: number;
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

  /** Ends a lease that is not needed any more. If that fails, it ends when its time is over. */
  discard(id: string): void {
    this.etcd.ask(this.etcd.newCall(), "repeatable", LEASE_REVOKE, { id }).catch(() => {});
  }

  /** A lease that lasts well beyond KV_SESSION_MIN_MS from now. */
  forSession(recordKey: Buffer): Promise<string> {
    const { clock } = this.etcd;
    const sinceMs = clock.nowMs();
    const sinceDayMs = clock.timeOfDayMs();
    let { current } = this;
    // The first clock stands still while the machine sleeps, and the second can be set back.
    if (
      current === undefined ||
      Math.max(sinceMs - current.sinceMs, sinceDayMs - current.sinceDayMs) > USE_MS ||
      current.sessions.size >= SESSIONS_MAX
    ) {
      const id = this.grant(this.etcd.newCall(), "sessions", 2 * KV_SESSION_MIN_MS);
      id.catch(() => this.forget(id));
      current = { id, sinceMs, sinceDayMs, sessions: new Set() };
      this.current = current;
    }
    current.sessions.add(recordKey.toString());
    return current.id;
  }

  /** Whether a lease of `forSession` was revoked by somebody else. Then the next session gets a new one. */
  async isLost(call: EtcdCall, lease: Promise<string>): Promise<boolean> {
    const { grantedTtl } = await this.etcd.ask(call, "repeatable", LEASE_TIME_TO_LIVE, { id: await lease });
    if (grantedTtl === "0") this.forget(lease);
    return grantedTtl === "0";
  }

  private forget(lease: Promise<string>): void {
    if (this.current?.id === lease) this.current = undefined;
  }
}
