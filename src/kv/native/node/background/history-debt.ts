import { DEBT_BYTES_MAX, DEBT_BYTES_MIN, DEBT_LIMIT_SHARE, REMOVAL_TIME_SHARE_MIN } from "../../policy.ts";
import type { StepResult } from "../../store/removal/removal-step.ts";

/** The removal reaches its full speed at this share of the debt's limit. */
const FULL_SPEED_SHARE = 1 / 4;
/** Writers are slowed down from this share of the limit. */
const SLOWING_SHARE = 1 / 2;
/** Each step then lets them use this share of what is left below the limit. */
const RELEASED_SHARE = 1 / 16;
/** Whatever the debt, they may replace this share of what a step has removed. */
const REPLACED_SHARE = 1 / 2;
/** A scan can take as long as the removal after it, so they may also replace this share of what it has listed. */
const LISTED_SHARE = 1 / 4;
/** They may at least add this much, because a step can remove nothing. */
const STEP_BYTES_MIN = 4 << 10;
/** The most further steps for which they wait after a write that has added more history than they were allowed. */
const OWED_STEPS_MAX = 8;

export interface HistoryDebtParts {
  readonly store: { readonly historyBytes: number; readonly historyBytesEver: number };
  /** Returns the size above which history is compacted. */
  readonly historyLimitBytes: () => number;
}

/**
 * Measures how far the removal of history is behind the writers, and derives the speed of both.
 *
 * The debt is what the history has grown by since the removal last had nothing to do, or else its excess over its
 * limit, whichever is more.
 */
export class HistoryDebt {
  private readonly parts: HistoryDebtParts;
  /** The size of the history when the removal got work, or infinity while it has none. */
  private startBytes = Number.POSITIVE_INFINITY;
  /** The value of `historyBytesEver` at which writers have to wait. */
  private allowedBytesEver = Number.POSITIVE_INFINITY;

  constructor(parts: HistoryDebtParts) {
    this.parts = parts;
  }

  get bytes(): number {
    const { store, historyLimitBytes } = this.parts;
    return Math.max(0, store.historyBytes - Math.min(this.startBytes, historyLimitBytes()));
  }

  /** The debt at which writers add less than is removed. */
  get limitBytes(): number {
    const shareBytes = DEBT_LIMIT_SHARE * this.parts.historyLimitBytes();
    return Math.max(DEBT_BYTES_MIN, Math.min(shareBytes, DEBT_BYTES_MAX));
  }

  /** The share of the time for which the removal should run. A small history must not rely on the minimum of the limit. */
  get timeShare(): number {
    const limitBytes = Math.min(this.limitBytes, DEBT_LIMIT_SHARE * this.parts.historyLimitBytes());
    const urgency = Math.min(1, this.bytes / Math.max(1, FULL_SPEED_SHARE * limitBytes));
    return REMOVAL_TIME_SHARE_MIN + urgency * (1 - REMOVAL_TIME_SHARE_MIN);
  }

  /** Whether the removal had work at the last `update`. */
  get hasWork(): boolean {
    return this.startBytes !== Number.POSITIVE_INFINITY;
  }

  /** Whether the debt calls for a removal at full speed. */
  get isHigh(): boolean {
    return this.bytes >= FULL_SPEED_SHARE * this.limitBytes;
  }

  /** Whether the removal has work, and should do it without rests. */
  get needsFullSpeed(): boolean {
    return this.hasWork && this.isHigh;
  }

  /** How many more bytes writers may add now. They must wait while it is not positive. */
  get roomBytes(): number {
    return this.allowedBytesEver - this.parts.store.historyBytesEver;
  }

  /** Call whenever the store may have changed. */
  update(hasWork: boolean): void {
    if (!hasWork) this.startBytes = Number.POSITIVE_INFINITY;
    else if (!this.hasWork) this.startBytes = this.parts.store.historyBytes;
  }

  /** Sets the room of writers until the next step of the removal has ended. */
  noteStep({ removedBytes, listedBytes }: StepResult): void {
    const { bytes, limitBytes } = this;
    if (bytes < SLOWING_SHARE * limitBytes) {
      this.releaseWriters();
      return;
    }
    const earnedBytes = Math.max(
      RELEASED_SHARE * (limitBytes - bytes),
      REPLACED_SHARE * removedBytes + LISTED_SHARE * listedBytes,
      STEP_BYTES_MIN,
    );
    const balanceBytes = Math.max(this.roomBytes, -OWED_STEPS_MAX * earnedBytes) + earnedBytes;
    // Beyond the limit, writers can save up some room, so that a moderate load does not wait for steps that only plan.
    const savedBytesMax = bytes > limitBytes ? RELEASED_SHARE * limitBytes : 0;
    const roomBytes = Math.min(balanceBytes, Math.max(earnedBytes, savedBytesMax));
    this.allowedBytesEver = this.parts.store.historyBytesEver + roomBytes;
  }

  /** Lets writers run at full speed until the next step has ended. */
  releaseWriters(): void {
    this.allowedBytesEver = Number.POSITIVE_INFINITY;
  }
}
