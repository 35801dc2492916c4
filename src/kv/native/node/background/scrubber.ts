import type { Clock } from "../../../platform/ports.ts";
import { SCRUB_BUSY_PAUSE_MS, SCRUB_IDLE_PAUSE_MS, SCRUB_REST_MS } from "../../policy.ts";
import type { MvccStore } from "../../store/mvcc-store.ts";
import type { HashCheck } from "./hash-check.ts";

/** Above this many changes per millisecond, the verification of records slows down to `SCRUB_BUSY_PAUSE_MS`. */
const BUSY_CHANGES = 1;
/** How long to wait before retrying a slice for which too few servers returned a hash. */
const HASH_RETRY_MS = 1_000;
const NARROWING = 4;
const WIDENING = 1.25;

export interface ScrubberParts {
  readonly store: Pick<MvccStore, "revision" | "savedRevision" | "checkRecords" | "cold">;
  readonly hashCheck: Pick<HashCheck, "compareRecords">;
  readonly clock: Clock;
  readonly onFailure: (error: unknown) => void;
}

/**
 * Reads all records from the disk, a slice at a time, and has each slice compared with what the other servers have
 * on theirs: after the start, after a snapshot, and then once a day.
 */
export class Scrubber {
  private readonly parts: ScrubberParts;
  private first = 1;
  private last = 0;
  /**
   * The most revisions in one slice. A range that is sparse here may have too many records for other servers to hash.
   */
  private width = Number.POSITIVE_INFINITY;
  private revision = 0;
  private slicedMs = 0;
  /** The number of the current pass. Incrementing it cancels the pass in progress. */
  private pass = 0;
  private isStopped = false;
  private cancel: () => void = () => {};

  constructor(parts: ScrubberParts) {
    this.parts = parts;
  }

  /** The next revision to check, or undefined if the pass has ended. */
  get position(): number | undefined {
    return this.first <= this.last ? this.first : undefined;
  }

  /** Starts verifying all records that are now on disk. */
  start(): void {
    if (this.isStopped) return;
    this.pass += 1;
    this.cancel();
    this.first = 1;
    // Check only revisions that are both on disk and indexed. While a snapshot is being installed, the disk is ahead of
    // the key index.
    this.last = Math.min(this.parts.store.savedRevision, this.parts.store.revision);
    this.continueAfter(SCRUB_IDLE_PAUSE_MS);
  }

  stop(): void {
    this.isStopped = true;
    this.pass += 1;
    this.cancel();
  }

  private continueAfter(pauseMs: number): void {
    const { clock, onFailure } = this.parts;
    this.cancel =
      this.position === undefined
        ? clock.after(SCRUB_REST_MS, () => this.start())
        : clock.after(pauseMs, () => void this.slice().catch(onFailure));
  }

  private async slice(): Promise<void> {
    const { store, hashCheck, clock } = this.parts;
    const { first, pass } = this;
    const last = Math.min(this.last, first + this.width - 1);
    const span = await store.checkRecords(first, last);
    if (pass !== this.pass) return;
    if (span === undefined) return this.continueAfter(HASH_RETRY_MS);
    const isBusy = store.revision - this.revision > BUSY_CHANGES * (clock.nowMs() - this.slicedMs);
    this.revision = store.revision;
    this.slicedMs = clock.nowMs();
    const isCompared = await hashCheck.compareRecords(span);
    if (pass !== this.pass) return;
    if (!isCompared) {
      this.width = Math.ceil((span.last - first + 1) / NARROWING);
      return this.continueAfter(HASH_RETRY_MS);
    }
    this.width = Math.ceil(this.width * WIDENING);
    this.first = span.last + 1;
    this.continueAfter(isBusy || store.cold.isCold ? SCRUB_BUSY_PAUSE_MS : SCRUB_IDLE_PAUSE_MS);
  }
}
