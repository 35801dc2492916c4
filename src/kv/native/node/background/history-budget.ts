import { KV_HISTORY_BYTES, KV_HISTORY_CHANGES, KV_HISTORY_MS, KV_SESSION_MIN_MS } from "../../../gen/kv.ts";
import { HISTORY_KEPT_SHARE, HISTORY_SPARED_SHARE, HISTORY_SURPLUS_SHARE } from "../../policy.ts";
import { limitOf } from "../../state/limits.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import { modRevisionOf } from "../../store/change.ts";
import { advanceByChanges, countChangesAfter } from "../../store/change-counts.ts";

/** The share of the history that each compaction removes while memory is full. */
const MEMORY_STEP_SHARE = 3 / 4;
const MEMORY_STEP_MIN = 1024;

/** Returns the size above which history is compacted. It exceeds the setting if tombstones take most of that. */
export function historyLimitBytes(machine: StateMachine): number {
  const limit = limitOf(machine, KV_HISTORY_BYTES);
  return Math.max(limit, machine.store.deletedBytes + HISTORY_SPARED_SHARE * limit);
}

/**
 * Decides how far the leader should compact history.
 *
 * The space that a compaction frees is known only afterwards, so a byte budget is approached in steps, each
 * advancing by the fraction of history that is over budget. Deleted keys leave records that remain until
 * every member knows of them. They count apart, since otherwise all history would be discarded in a futile
 * attempt to make up for them.
 */
export class HistoryBudget {
  private readonly machine: StateMachine;

  constructor(machine: StateMachine) {
    this.machine = machine;
  }

  /** History takes more bytes than it may, and compaction can free some. */
  get isExceeded(): boolean {
    const { historyBytes, revision } = this.machine.store;
    return revision > this.floor && historyBytes > historyLimitBytes(this.machine);
  }

  /**
   * Returns the revision to compact to, or 0 if no compaction is needed.
   * @param nowMs  in log time
   * @param isMemoryFull  whether a voter's memory needs a compaction
   */
  goal(nowMs: number, isMemoryFull: boolean): number {
    const forMemory = isMemoryFull ? this.goalByMemory() : 0;
    const goal = Math.max(forMemory, this.goalByBytes(), this.goalByAge(nowMs), this.goalByChanges(nowMs));
    return goal > this.floor ? goal : 0;
  }

  /** Some history will be compacted when it is old enough, even without further writes. */
  get isAging(): boolean {
    const { machine, floor } = this;
    const hasAgeLimit = limitOf(machine, KV_HISTORY_MS) < Number.POSITIVE_INFINITY;
    return (hasAgeLimit ? machine.revision : this.lastSurplusChange()) > floor;
  }

  /** The oldest readable revision. Compacting to it, or to an earlier one, has no effect. */
  get floor(): number {
    return Math.max(1, this.machine.store.oldestRevision);
  }

  /** Returns the revision to compact to when memory is full. History is kept if its size is set to be unlimited. */
  private goalByMemory(): number {
    const { store } = this.machine;
    const { oldestRevision, historyBytes, isClean } = store;
    if (!isClean || historyBytes === 0 || !Number.isFinite(limitOf(this.machine, KV_HISTORY_BYTES))) return 0;
    const step = Math.ceil(countChangesAfter(store, oldestRevision) * MEMORY_STEP_SHARE);
    return advanceByChanges(store, oldestRevision, Math.max(MEMORY_STEP_MIN, step));
  }

  private goalByBytes(): number {
    const { store } = this.machine;
    const { historyBytes, deletedBytes, isClean, changes } = store;
    if (!isClean || !this.isExceeded) return 0;
    const limit = limitOf(this.machine, KV_HISTORY_BYTES);
    const keptBytes = Math.max(HISTORY_KEPT_SHARE * limit, deletedBytes + (HISTORY_SPARED_SHARE / 2) * limit);
    const share = (historyBytes - keptBytes) / (historyBytes - deletedBytes);
    const goal = advanceByChanges(store, this.floor, Math.ceil(countChangesAfter(store, this.floor) * share));
    // Round up to the end of a transaction. Compaction would round down, and might then make no progress.
    return modRevisionOf(changes.glance(goal));
  }

  private goalByAge(nowMs: number): number {
    const limitMs = limitOf(this.machine, KV_HISTORY_MS);
    return this.machine.settings.revisionAt(nowMs - limitMs);
  }

  private goalByChanges(nowMs: number): number {
    return Math.min(this.lastSurplusChange(), this.machine.settings.revisionAt(nowMs - KV_SESSION_MIN_MS));
  }

  /** The revision up to which changes exceed the limit on their number, or 0 if too few do. */
  private lastSurplusChange(): number {
    const { store } = this.machine;
    const { oldestRevision, changes } = store;
    const limit = limitOf(this.machine, KV_HISTORY_CHANGES);
    if (limit === Number.POSITIVE_INFINITY) return 0;
    const surplus = countChangesAfter(store, oldestRevision) - limit;
    if (surplus <= limit * HISTORY_SURPLUS_SHARE) return 0;
    return changes.lastUpTo(advanceByChanges(store, oldestRevision, surplus));
  }
}
