import { decodeXdr, encodeXdr } from "../../../../xdr/index.ts";
import {
  STORE_CORRECTIONS_MAX,
  type StoreClockJump,
  type StoreCorrection,
  storeStampClockCodec,
} from "../../../gen/store.ts";
import { mixed } from "../../../record-format/store-hash.ts";
import { CLOCK_JUMP_MS, CLOCK_PROBATION_MS, CLOCK_RETURN_TOLERANCE_MS } from "../limits.ts";
import { type Item, lastingItem, type Section } from "../section.ts";

const ID = "stamp clock";

/** The moment from which changes have stamps. */
export interface StampsStart {
  /** The last revision without a stamp. */
  readonly revision: number;
  readonly timeMs: number;
}

/**
 * Derives the times of changes from the clock readings in the log, so that they never decrease.
 *
 * If the clock steps back, time stands still until it has caught up. The exception is a clock that returns from a
 * recent jump ahead by more than a day. The changes since the jump are then corrected to the time of the return,
 * because time would otherwise stand still for as long as the clock was wrong by.
 */
export class StampClock implements Section {
  private began: StampsStart | undefined;
  private timeMs = 0;
  private logTimeMs = 0;
  private jump: StoreClockJump | null = null;
  private corrections: readonly StoreCorrection[] = [];
  private isChanged = false;

  /** When the first write with a stamp was applied, or undefined if there was none yet. */
  get start(): StampsStart | undefined {
    return this.began;
  }

  /** The time of the last write. */
  get latestMs(): number {
    return this.timeMs;
  }

  /** The most recent correction of times, if there was one. */
  get lastCorrection(): StoreCorrection | undefined {
    return this.corrections.at(-1);
  }

  get hash(): number {
    return mixed(this.corrections.length, this.timeMs);
  }

  /**
   * Advances `latestMs` for the next write.
   * @param clockMs  the wall clock that the leader put into the write
   * @param revision  the store's revision before the write
   */
  advance(clockMs: number, logTimeMs: number, revision: number): void {
    const expectedMs = this.timeMs + logTimeMs - this.logTimeMs;
    if (this.began === undefined) this.began = { revision, timeMs: clockMs };
    else if (this.isReturn(clockMs)) this.correct({ revision, timeMs: Math.max(clockMs, this.jump!.fromMs) });
    else {
      if (this.jump !== null && logTimeMs > this.jump.logTimeMs + CLOCK_PROBATION_MS) this.jump = null;
      if (clockMs > expectedMs + CLOCK_JUMP_MS)
        this.jump = { fromMs: this.jump?.fromMs ?? expectedMs, logTimeMs };
    }
    this.timeMs = Math.max(this.timeMs, clockMs);
    this.logTimeMs = logTimeMs;
    this.isChanged = true;
  }

  /** Whether a write with this clock reading would correct the times since a jump ahead. */
  isReturn(clockMs: number): boolean {
    const { jump, timeMs, corrections } = this;
    if (jump === null || corrections.length === STORE_CORRECTIONS_MAX) return false;
    return clockMs < timeMs - CLOCK_JUMP_MS && clockMs >= jump.fromMs - CLOCK_RETURN_TOLERANCE_MS;
  }

  /** Returns the time of a record, given the time that it received when it was written. */
  corrected(record: number, timeMs: number): number {
    const correction = this.corrections.find(({ revision }) => revision >= record);
    return Math.min(timeMs, correction?.timeMs ?? timeMs);
  }

  owns(id: string): boolean {
    return id === ID;
  }

  takeChanged(): string[] {
    const { isChanged } = this;
    this.isChanged = false;
    return isChanged ? [ID] : [];
  }

  save(): Item {
    const { timeMs: latestMs, logTimeMs: latestLogTimeMs, jump, corrections } = this;
    const { revision: startRevision, timeMs: startMs } = this.began!;
    const saved = { startRevision, startMs, latestMs, latestLogTimeMs, jump, corrections };
    return lastingItem(0, encodeXdr(storeStampClockCodec, saved));
  }

  restore(_id: string, { content }: Item): void {
    const saved = decodeXdr(storeStampClockCodec, content);
    this.began = { revision: saved.startRevision, timeMs: saved.startMs };
    this.timeMs = saved.latestMs;
    this.logTimeMs = saved.latestLogTimeMs;
    this.jump = saved.jump;
    this.corrections = saved.corrections;
  }

  private correct(correction: StoreCorrection): void {
    // A correction of the same revision already covers all records so far.
    const isCovered = this.lastCorrection?.revision === correction.revision;
    if (!isCovered) this.corrections = [...this.corrections, correction];
    this.timeMs = correction.timeMs;
    this.jump = null;
  }
}
