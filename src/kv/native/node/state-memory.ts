import type { MemoryAccount } from "../../platform/memory-account.ts";
import {
  LEASE_COPY_BYTES,
  SESSION_RESERVE_BYTES_MAX,
  SESSION_RESERVE_SHARE,
  STATE_REFILL_SLACK_BYTES,
} from "../policy.ts";
import { SESSION_IDLE_LIMIT_MS } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { leaseBytesOf } from "./lease-capacity.ts";
import type { LogTime } from "./log-time.ts";

export interface StateMemoryParts {
  readonly machine: Pick<StateMachine, "store" | "leases" | "sessions">;
  readonly logTime: Pick<LogTime, "nowMs">;
  /** The server's account. Without it, only the separate limits on keys, leases and sessions apply. */
  readonly account: MemoryAccount | undefined;
  /** The state may use this much even if its share is less, so that the limit on keys can be reached. Default: 0. */
  readonly leastBytes?: (() => number) | undefined;
  /** Whether a backup is open, which holds a copy of the leases and sessions. */
  readonly isCopied: () => boolean;
}

/**
 * Charges keys, leases and sessions to the server's account, and limits their sum (ADR 59). Every member holds the same
 * state, so the leader's refusal protects all members that have as much memory.
 *
 * Every write reads the public fields, so they are computed only when the account checks the memory.
 */
export class StateMemory {
  /** The memory that is budgeted for the current keys, leases and sessions. */
  usedBytes = 0;
  /** The memory that leases and sessions leave for keys. */
  forKeysBytes: number;
  /** The memory that keys and sessions leave for leases. */
  forLeasesBytes: number;
  /** Whether the state must not grow, because the measured memory is exhausted. It may refill what deletes have freed. */
  isFrozen = false;
  /**
   * Whether sessions use less than their reserve and the memory that keys and leases leave. While the measured memory is
   * exhausted, they get only the reserve.
   */
  hasRoomForSessions = true;
  /** Whether the budget for sessions also holds the copy that a backup or a snapshot needs. */
  hasRoomForCopy = true;
  private readonly parts: StateMemoryParts;
  private mostKeyBytes = 0;
  private mostLeaseBytes = 0;
  private mostUsedBytes = 0;

  constructor(parts: StateMemoryParts) {
    const { account } = parts;
    this.parts = parts;
    const unallocatedBytes = (): number => (parts.isCopied() ? 0 : this.copyBytes);
    account?.open("state", () => this.heldBytes(), unallocatedBytes);
    this.forKeysBytes = this.limitBytes;
    this.forLeasesBytes = this.limitBytes;
    account?.onCheck(() => this.update(account));
  }

  /** Whether there is memory for a further copy of the leases and sessions. The first copy is part of their budget. */
  get hasRoomForAnotherCopy(): boolean {
    const { account } = this.parts;
    return (
      account === undefined || this.copyBytes <= Math.max(account.headroomBytes, STATE_REFILL_SLACK_BYTES)
    );
  }

  /** The limit for the whole state. It does not depend on the clients, which make room for the state. */
  private get limitBytes(): number {
    const { account, leastBytes } = this.parts;
    return Math.max(account?.budgetOf("state") ?? Number.POSITIVE_INFINITY, leastBytes?.() ?? 0);
  }

  private get copyBytes(): number {
    const { leases, sessions } = this.parts.machine;
    return leases.size * LEASE_COPY_BYTES + sessions.archiveUse.used;
  }

  /** Returns the memory that the state holds. Keys and leases reuse what they free, but no other part can use it. */
  private heldBytes(): number {
    const { store, leases, sessions } = this.parts.machine;
    this.mostKeyBytes = Math.max(this.mostKeyBytes, store.indexBytes);
    this.mostLeaseBytes = Math.max(this.mostLeaseBytes, leaseBytesOf(leases));
    return this.mostKeyBytes + this.mostLeaseBytes + sessions.archivedBytes;
  }

  private update(account: MemoryAccount): void {
    const { store, leases, sessions } = this.parts.machine;
    const keyBytes = store.indexBytes;
    const leaseBytes = leaseBytesOf(leases);
    this.usedBytes = keyBytes + leaseBytes + sessions.archivedBytes;
    this.mostUsedBytes = Math.max(this.mostUsedBytes, this.usedBytes);
    const { liveSessionBytes } = this;
    const leftBytes = this.limitBytes - liveSessionBytes;
    this.forKeysBytes = Math.max(0, leftBytes - leaseBytes);
    this.forLeasesBytes = Math.max(0, leftBytes - keyBytes);
    const reserveBytes = Math.min(SESSION_RESERVE_SHARE * this.limitBytes, SESSION_RESERVE_BYTES_MAX);
    const forSessionsBytes = Math.max(0, this.limitBytes - keyBytes - leaseBytes) + reserveBytes;
    this.hasRoomForCopy = sessions.archivedBytes <= forSessionsBytes;
    const isAtPeak = this.usedBytes >= this.mostUsedBytes - STATE_REFILL_SLACK_BYTES;
    const cannotRefill = isAtPeak || account.isCritical;
    this.isFrozen = account.hasOutgrown("state") && cannotRefill;
    // This refusal also stops deletes and locks, so it does not count the copy that only a backup makes.
    const hasOnlyReserve = account.chargedBytes >= account.plan.exhaustedBytes && cannotRefill;
    this.hasRoomForSessions =
      liveSessionBytes - sessions.archiveUse.used < (hasOnlyReserve ? reserveBytes : forSessionsBytes);
  }

  /** Only a write removes expired sessions, so they must not be the reason why writes are refused. */
  private get liveSessionBytes(): number {
    const { machine, logTime } = this.parts;
    const nowMs = logTime.nowMs();
    if (nowMs === undefined) return machine.sessions.archivedBytes;
    return machine.sessions.archivedBytesSince(nowMs - SESSION_IDLE_LIMIT_MS);
  }
}
