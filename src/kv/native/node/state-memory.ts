import { KV_HISTORY_BYTES } from "../../gen/kv.ts";
import type { MemoryAccount, MemoryShare } from "../../platform/memory-account.ts";
import type { MemoryPlan } from "../../platform/memory-plan.ts";
import type { Clock } from "../../platform/ports.ts";
import { LEASE_COPY_BYTES, MEMORY_BURST_MS, STATE_STEP_BYTES } from "../policy.ts";
import { limitOf } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { leaseBytesOf } from "./lease-capacity.ts";
import { areKeysFull, isProcessFull, type MemoryFigures, MemoryState, memoryState } from "./memory-state.ts";

export interface StateMemoryParts {
  readonly machine: StateMachine;
  readonly clock: Pick<Clock, "nowMs">;
  readonly account: MemoryAccount;
  /** The state may use this much even if its share is less, so that the limit on keys can be reached. */
  readonly keyLimitBytes: () => number;
  /** Whether a backup is open, which holds a copy of the leases and sessions. */
  readonly isCopied: () => boolean;
}

/**
 * Charges keys, leases and sessions to the server's account, and supplies the figures for `memoryState`.
 *
 * Every write reads the public fields, so they are computed only when the account checks the memory.
 */
export class StateMemory implements MemoryFigures {
  /** The memory that is budgeted for the current keys, leases and sessions. */
  usedBytes = 0;
  /** The memory that keys and sessions leave for leases. */
  forLeasesBytes: number;
  /** Whether a write that adds no data, such as a delete or a lock, may open a session. */
  hasRoomForSessions = true;
  /** Whether the budget for sessions also holds the copy that a backup or a snapshot needs. */
  hasRoomForCopy = true;
  private readonly parts: StateMemoryParts;
  private readonly share: MemoryShare;
  /** The memory that leases and sessions leave of the state's limit. */
  private leftBytes: number;
  /** When memory was last not short. */
  private ampleMs: number;

  constructor(parts: StateMemoryParts) {
    const { account, clock } = parts;
    this.parts = parts;
    const unallocatedBytes = (): number => (parts.isCopied() ? 0 : this.copyBytes);
    this.share = account.open("state", () => this.heldBytes, unallocatedBytes);
    this.leftBytes = this.limitBytes;
    this.forLeasesBytes = this.limitBytes;
    this.ampleMs = clock.nowMs();
    account.onCheck(() => this.update());
  }

  get plan(): MemoryPlan {
    return this.parts.account.plan;
  }

  get processBytes(): number {
    return this.parts.account.usedBytes;
  }

  get keyBytes(): number {
    return this.parts.machine.store.indexBytes;
  }

  get gapBytes(): number {
    return this.parts.machine.store.indexGapBytes;
  }

  get keyLimitBytes(): number {
    return this.parts.keyLimitBytes();
  }

  get forKeysBytes(): number {
    return Math.min(this.keyLimitBytes, this.leftBytes);
  }

  get state(): MemoryState {
    return memoryState(this);
  }

  get isFull(): boolean {
    return this.state >= MemoryState.FULL;
  }

  get isBlocked(): boolean {
    return this.state === MemoryState.BLOCKED;
  }

  /** Whether the process has no room for more state, whatever the limit on keys says. */
  get isAtMeasuredLimit(): boolean {
    return isProcessFull(this);
  }

  /** Whether the memory is full, a compaction would make room, and the shortage has outlasted a burst of clients. */
  get needsCompaction(): boolean {
    const { machine, clock } = this.parts;
    if (areKeysFull(this)) {
      // The history counts twice, because tables and fragments of the index are freed with it.
      const wouldFit = this.keyBytes - 2 * machine.store.historyIndexBytes <= this.forKeysBytes;
      return wouldFit || this.state >= MemoryState.OVERFULL;
    }
    return this.isAtMeasuredLimit && clock.nowMs() - this.ampleMs >= MEMORY_BURST_MS && this.hasHistoryToFree;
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
    return Math.max(this.share.limitBytes, this.keyLimitBytes);
  }

  private get copyBytes(): number {
    const { leases, sessions } = this.parts.machine;
    return leases.size * LEASE_COPY_BYTES + sessions.archiveUse.used;
  }

  /** The memory that no other share can use. */
  private get heldBytes(): number {
    const { leases, sessions } = this.parts.machine;
    return this.keyBytes + this.gapBytes + leaseBytesOf(leases) + sessions.archivedBytes;
  }

  private update(): void {
    const { limitBytes, keyBytes } = this;
    const { account, clock, machine } = this.parts;
    const leaseBytes = leaseBytesOf(machine.leases);
    const sessionBytes = machine.sessions.archivedBytes;
    this.usedBytes = keyBytes + leaseBytes + sessionBytes;
    this.leftBytes = Math.max(0, limitBytes - sessionBytes - leaseBytes);
    this.forLeasesBytes = Math.max(0, limitBytes - sessionBytes - keyBytes);
    if (!account.isShort) this.ampleMs = clock.nowMs();
    this.updateSessions(Math.max(0, limitBytes - keyBytes - leaseBytes));
  }

  /**
   * Puts stop at either limit, and other writes can then open sessions in a reserve beyond it.
   * @param leftBytes  the memory that keys and leases leave
   */
  private updateSessions(leftBytes: number): void {
    const { plan, isExhausted } = this.parts.account;
    const { archivedBytes, archiveUse } = this.parts.machine.sessions;
    const budgetBytes = leftBytes + plan.sessionReserveBytes;
    this.hasRoomForCopy = archivedBytes <= budgetBytes;
    // The refusal of deletes and locks does not count the copy that only a backup makes.
    const usedBytes = archivedBytes - archiveUse.used;
    // A few sessions always fit, because deleting keys is the way out.
    this.hasRoomForSessions = usedBytes < (isExhausted ? plan.sessionReserveBytes / 2 : budgetBytes);
  }
}
