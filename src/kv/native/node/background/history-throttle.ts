import { CLEANING_PACE, THROTTLE_OWED_STEPS_MAX, THROTTLE_STEP_BYTES_MIN } from "../../policy.ts";
import type { MvccStore } from "../../store/mvcc-store.ts";

type Store = Pick<MvccStore, "historyBytes" | "historyBytesEver">;

/**
 * Slows writers down to the rate at which history is removed (ADR 60). After each step of the removal, they may add a
 * little less history than that step has removed.
 */
export class HistoryThrottle {
  private readonly store: Store;
  /** The value of `historyBytesEver` at which writers have to wait. */
  private allowedBytesEver = Number.POSITIVE_INFINITY;
  private removedBytesEver = 0;

  constructor(store: Store) {
    this.store = store;
  }

  get isActive(): boolean {
    return Number.isFinite(this.allowedBytesEver);
  }

  /** How many more bytes writers may add now. They must wait while it is not positive. */
  get roomBytes(): number {
    return this.allowedBytesEver - this.store.historyBytesEver;
  }

  /** @param isBehind  whether writers are to be slowed down until the next step has ended */
  noteStep(isBehind: boolean): void {
    const { historyBytes, historyBytesEver } = this.store;
    const removedBytes = historyBytesEver - historyBytes - this.removedBytesEver;
    this.removedBytesEver += removedBytes;
    const earnedBytes = Math.max(THROTTLE_STEP_BYTES_MIN, removedBytes / CLEANING_PACE);
    const owedBytes = Math.min(Math.max(0, -this.roomBytes), THROTTLE_OWED_STEPS_MAX * earnedBytes);
    this.allowedBytesEver = isBehind ? historyBytesEver + earnedBytes - owedBytes : Number.POSITIVE_INFINITY;
  }

  /** Lets writers run at full speed until the next step has ended. */
  release(): void {
    this.allowedBytesEver = Number.POSITIVE_INFINITY;
  }
}
