import { KV_HISTORY_BYTES } from "../../gen/kv.ts";
import type { MemoryAccount } from "../../platform/memory-account.ts";
import type { Clock } from "../../platform/ports.ts";
import { LEASE_COPY_BYTES, MEMORY_BURST_MS, STATE_STEP_BYTES } from "../policy.ts";
import { limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { KeyMemory, type KeyMemoryParts } from "./key-memory.ts";
import { leaseBytesOf } from "./lease-capacity.ts";

export interface StateMemoryParts extends Pick<KeyMemoryParts, "heldKeys"> {
  readonly machine: StateMachine;
  readonly clock: Pick<Clock, "nowMs">;
  readonly account: MemoryAccount;
  /** The state may use this much even if its share is less, so that the limit on keys can be reached. */
  readonly keyLimitBytes: () => number;
  /** Whether a backup is open, which holds a copy of the leases and sessions. */
  readonly isCopied: () => boolean;
}

/**
 * Charges keys, leases and sessions to the server's account, and decides when their memory is full (ADR 59). It is full
 * at either of two limits: that on keys, and the measured limit of the process.
 *
 * Every write reads the public fields, so they are computed only when the account checks the memory.
 */
export class StateMemory {
  readonly keys: KeyMemory;
  /** The memory that is budgeted for the current keys, leases and sessions. */
  usedBytes = 0;
  /** The memory that keys and sessions leave for leases. */
  forLeasesBytes: number;
  /** Whether memory is short, and the state has used up both its `GrowthAllowance` and all that it has freed. */
  isAtMeasuredLimit = false;
  /** Whether a write that adds no data, such as a delete or a lock, may open a session. */
  hasRoomForSessions = true;
  /** Whether the budget for sessions also holds the copy that a backup or a snapshot needs. */
  hasRoomForCopy = true;
  private readonly parts: StateMemoryParts;
  /** The memory that leases and sessions leave for keys. */
  private forKeysBytes: number;
  private mostKeyBytes = 0;
  private mostLeaseBytes = 0;
  private mostUsedBytes = 0;
  /** The memory of the sessions when the process last had room for more. */
  private roomySessionBytes: number | undefined;
  /** The size of the store's data when the process ran out of its margin. It is undefined while there is a margin. */
  private stoppedAtDataBytes: number | undefined;
  /** When memory was last not short. */
  private ampleMs: number;

  constructor(parts: StateMemoryParts) {
    const { account, machine, keyLimitBytes: limitBytes, heldKeys } = parts;
    this.parts = parts;
    this.keys = new KeyMemory({
      store: machine.store,
      limitBytes,
      leftBytes: () => this.forKeysBytes,
      heldKeys,
    });
    const unallocatedBytes = (): number => (parts.isCopied() ? 0 : this.copyBytes);
    account.open("state", () => this.heldBytes(), unallocatedBytes);
    this.forKeysBytes = this.limitBytes;
    this.forLeasesBytes = this.limitBytes;
    this.ampleMs = parts.clock.nowMs();
    account.onCheck(() => this.update(account));
  }

  get isFull(): boolean {
    return this.isAtMeasuredLimit || this.keys.isAtLimit;
  }

  /** Whether the memory is full, a compaction would make room, and the shortage has outlasted a burst of clients. */
  get needsCompaction(): boolean {
    if (this.keys.isAtLimit) return this.keys.wouldCompactionHelp;
    const isLasting = this.isAtMeasuredLimit && this.parts.clock.nowMs() - this.ampleMs >= MEMORY_BURST_MS;
    return isLasting && this.hasHistoryToFree;
  }

  /** Whether a compaction would free enough to end a stop at the measured limit, on this or another server. */
  get hasHistoryToFree(): boolean {
    return this.parts.machine.store.historyIndexBytes > STATE_STEP_BYTES;
  }

  /** Whether the settings forbid an automatic compaction for memory. */
  get keepsAllHistory(): boolean {
    return !Number.isFinite(limitOf(this.parts.machine, KV_HISTORY_BYTES));
  }

  /** Whether there is memory for a further copy of the leases and sessions. The first copy is part of their budget. */
  get hasRoomForAnotherCopy(): boolean {
    const { account } = this.parts;
    return this.copyBytes <= Math.max(account.headroomBytes, STATE_STEP_BYTES);
  }

  /** The limit for the whole state. It does not depend on the clients, which make room for the state. */
  private get limitBytes(): number {
    const { account, keyLimitBytes } = this.parts;
    return Math.max(account.budgetOf("state"), keyLimitBytes());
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
    const { limitBytes } = this;
    const { store, leases, sessions } = this.parts.machine;
    const keyBytes = store.indexBytes;
    const leaseBytes = leaseBytesOf(leases);
    const sessionBytes = sessions.archivedBytes;
    this.usedBytes = keyBytes + leaseBytes + sessionBytes;
    this.mostUsedBytes = Math.max(this.mostUsedBytes, this.usedBytes);
    this.forKeysBytes = Math.max(0, limitBytes - sessionBytes - leaseBytes);
    this.forLeasesBytes = Math.max(0, limitBytes - sessionBytes - keyBytes);
    const mayRefill = this.mayRefill(account);
    const hasOutgrownMargin = this.followData(account) >= STATE_STEP_BYTES;
    this.isAtMeasuredLimit = (account.hasOutgrown("state") || hasOutgrownMargin) && !mayRefill;
    if (!account.isShort) this.ampleMs = this.parts.clock.nowMs();
    this.updateSessions(account, Math.max(0, limitBytes - keyBytes - leaseBytes), mayRefill);
  }

  /**
   * Returns how much the store's data has grown since the process ran out of its margin. Large values add almost nothing
   * to the state, but their copies on the way to the disk and to other servers would use up the last memory.
   */
  private followData({ marginBytes }: MemoryAccount): number {
    const { liveBytes, historyBytes } = this.parts.machine.store;
    const dataBytes = liveBytes + historyBytes;
    if (marginBytes > 0) this.stoppedAtDataBytes = undefined;
    else this.stoppedAtDataBytes ??= dataBytes;
    return dataBytes - (this.stoppedAtDataBytes ?? dataBytes);
  }

  /**
   * Whether the state may grow back into memory that it has freed. Writes also make garbage, which needs room: either the
   * process has a margin, or the keys have returned enough to the allocator, whatever the measurement says.
   */
  private mayRefill({ plan, marginBytes }: MemoryAccount): boolean {
    if (marginBytes > 0) return this.usedBytes < this.mostUsedBytes - STATE_STEP_BYTES;
    return this.parts.machine.store.returnedIndexBytes > plan.overshootBytes;
  }

  /**
   * Puts stop at either limit, and other writes can then open sessions in a reserve beyond it.
   * @param leftBytes  the memory that keys and leases leave
   */
  private updateSessions({ plan, chargedBytes }: MemoryAccount, leftBytes: number, mayRefill: boolean): void {
    const { archivedBytes, archiveUse } = this.parts.machine.sessions;
    const budgetBytes = leftBytes + plan.sessionReserveBytes;
    this.hasRoomForCopy = archivedBytes <= budgetBytes;
    // The refusal of deletes and locks does not count the copy that only a backup makes.
    const usedBytes = archivedBytes - archiveUse.used;
    if (chargedBytes < plan.shortBytes || mayRefill) this.roomySessionBytes = usedBytes;
    this.roomySessionBytes ??= usedBytes;
    // At the measured limit, the other half of the margin remains for entries and requests.
    const measuredBudgetBytes = this.roomySessionBytes + plan.sessionReserveBytes / 2;
    this.hasRoomForSessions = usedBytes < Math.min(budgetBytes, measuredBudgetBytes);
  }
}
