import { type MemoryAccount, UNLIMITED_SHARE } from "../../platform/memory-account.ts";
import { LEASE_COPY_BYTES, STATE_REFILL_SLACK_BYTES } from "../policy.ts";
import { SESSION_IDLE_LIMIT_MS } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { leaseBytesOf } from "./lease-capacity.ts";
import type { LogTime } from "./log-time.ts";

export interface StateMemoryParts {
  readonly machine: Pick<StateMachine, "store" | "leases" | "sessions">;
  readonly logTime: Pick<LogTime, "nowMs">;
  /** The server's account. Without it, only the separate limits on keys, leases and sessions apply. */
  readonly account: MemoryAccount | undefined;
  /** Whether a backup is open, which holds a copy of the leases and sessions. */
  readonly isCopied: () => boolean;
}

/**
 * Charges keys, leases and sessions to the server's account, and limits their sum (ADR 59). Every member holds the same
 * state, so the leader's refusal protects all members that have as much memory.
 */
export class StateMemory {
  private readonly parts: StateMemoryParts;
  /** The limit for the whole state. It does not depend on the clients, which make room for the state. */
  private readonly limitBytes: number;
  private mostKeyBytes = 0;
  private mostLeaseBytes = 0;
  private mostUsedBytes = 0;

  constructor(parts: StateMemoryParts) {
    this.parts = parts;
    const unallocatedBytes = (): number => (parts.isCopied() ? 0 : this.copyBytes);
    const share = parts.account?.open("state", () => this.heldBytes(), unallocatedBytes);
    this.limitBytes = (share ?? UNLIMITED_SHARE).limitBytes;
  }

  /** The memory that is budgeted for the current keys, leases and sessions. */
  get usedBytes(): number {
    const { store, leases, sessions } = this.parts.machine;
    return store.indexBytes + leaseBytesOf(leases) + sessions.archivedBytes;
  }

  /** The memory that leases and sessions leave for keys. */
  get forKeysBytes(): number {
    return Math.max(0, this.limitBytes - leaseBytesOf(this.parts.machine.leases) - this.sessionBytes);
  }

  /** The memory that keys and sessions leave for leases. */
  get forLeasesBytes(): number {
    return Math.max(0, this.limitBytes - this.parts.machine.store.indexBytes - this.sessionBytes);
  }

  /** Whether the state must not grow, because the measured memory is exhausted. It may refill what deletes have freed. */
  get isFrozen(): boolean {
    const { account } = this.parts;
    if (account?.isExhausted !== true) return false;
    return account.isCritical || this.usedBytes >= this.mostUsedBytes - STATE_REFILL_SLACK_BYTES;
  }

  /** Whether there is memory for a further copy of the leases and sessions. The first copy is part of their budget. */
  get hasRoomForAnotherCopy(): boolean {
    const { account } = this.parts;
    return (
      account === undefined || this.copyBytes <= Math.max(account.headroomBytes, STATE_REFILL_SLACK_BYTES)
    );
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
    this.mostUsedBytes = Math.max(this.mostUsedBytes, this.usedBytes);
    return this.mostKeyBytes + this.mostLeaseBytes + sessions.archivedBytes;
  }

  /** Only a write removes expired sessions, so they must not be the reason why writes are refused. */
  private get sessionBytes(): number {
    const { machine, logTime } = this.parts;
    const { archivedBytes } = machine.sessions;
    if (archivedBytes === 0 || this.usedBytes <= this.limitBytes) return archivedBytes;
    const nowMs = logTime.nowMs();
    return nowMs === undefined
      ? archivedBytes
      : machine.sessions.archivedBytesSince(nowMs - SESSION_IDLE_LIMIT_MS);
  }
}
