/**
 * This folder keeps the event loop from waiting for the disk when the store is larger than the page cache.
 * Start reading at `ColdReads.read`.
 *
 * LMDB is read through a memory mapping, so a page fault stops heartbeats and all clients, and reads a whole read-ahead
 * window. Reading every record in the thread pool would make a cached get about eight times as costly. LMDB's
 * `noReadAhead` slows scans down, and its `prefetch` reads a whole window for each record.
 */

import { KV_ITEM_MAX, KV_OPS_MAX } from "../../../gen/kv.ts";
import { COLD_ROUND_BYTES, COLD_SCAN_RECORDS } from "../../policy.ts";
import type { RecordLoader } from "../format/record-loader.ts";
import type { RecordStore } from "../format/record-store.ts";
import { APPLYING, BACKGROUND, DiskQueue, REMOVING, type Reader } from "./disk-queue.ts";
import { RecordsNeeded } from "./records-needed.ts";
import { WaitingRead } from "./waiting-read.ts";

/** Lists records in the order in which they will be read. It runs only after a record was missing, and may read others. */
export type ExpectedRecords = () => Iterable<number>;

/**
 * The access of all readers to the records on disk. Within `attempt` or `read`, a record that may not be in memory
 * interrupts the reader, which runs again when the record has been loaded. Elsewhere, as at startup, a read blocks.
 */
export class ColdReads {
  /** The path of the store's file, for error messages. */
  readonly path: string;
  /** Called with 1 when a request or a log entry starts to wait for the disk, and with -1 when that wait ends. */
  onWait: (change: number) => void = () => {};
  /** What has been loaded for the read that is running, if that has been interrupted before. */
  current: WaitingRead | undefined;
  private readonly records: RecordStore;
  private readonly loader: RecordLoader | undefined;
  private readonly queue: DiskQueue;
  private mayInterrupt = false;
  private expected: ExpectedRecords[] | undefined;
  private isStopped = false;

  constructor(records: RecordStore) {
    this.path = records.path;
    this.records = records;
    this.loader = records.loader;
    this.queue = new DiskQueue(records.loader?.concurrency ?? 1);
  }

  get isCold(): boolean {
    return this.loader?.isCold === true;
  }

  /** Whether a read that is not small would have to wait for the end of other large reads. */
  wouldQueueLargeRead(reader: Reader): boolean {
    return !this.queue.copyMemoryFor(reader, COLD_ROUND_BYTES).hasRoomFor(reader);
  }

  /**
   * Runs `read` until no missing record interrupts it. It returns a promise only if it has to wait.
   * @param read must be synchronous, and safe to run again after any of its reads. The store can change between two runs.
   */
  read<Result>(reader: Reader, read: () => Result): Result | Promise<Result> {
    try {
      return this.attempt(read);
    } catch (error) {
      if (!(error instanceof RecordsNeeded)) throw error;
      return this.resume(reader, error, () => this.attempt(read));
    }
  }

  /**
   * Runs `read` once.
   * @throws RecordsNeeded
   */
  attempt<Result>(read: () => Result): Result {
    const { mayInterrupt, expected } = this;
    this.mayInterrupt = true;
    this.expected = undefined;
    try {
      return read();
    } finally {
      this.mayInterrupt = mayInterrupt;
      this.expected = expected;
    }
  }

  /** Loads what an attempt needed and runs `work`, until that no longer throws `RecordsNeeded` from an attempt. */
  async resume<Result>(reader: Reader, needed: RecordsNeeded, work: () => Result): Promise<Result> {
    const waiting = this.beginWaiting(reader);
    try {
      for (let next = needed; ;) {
        await this.load(waiting, next);
        if (this.isStopped) return new Promise(() => {});
        try {
          return this.withLoaded(waiting, work);
        } catch (error) {
          if (!(error instanceof RecordsNeeded)) throw error;
          next = error;
        }
      }
    } finally {
      waiting.release();
    }
  }

  /** Begins a wait for a caller that chooses the time of each attempt itself. The caller must release the result. */
  beginWaiting(reader: Reader): WaitingRead {
    return new WaitingRead(this.records, this.queue, reader);
  }

  /** Resolves when the read should be attempted again. Rejects with StoreDamagedError. */
  load(waiting: WaitingRead, needed: RecordsNeeded): Promise<void> {
    if (waiting.reader === BACKGROUND || waiting.reader === REMOVING) return waiting.load(needed);
    this.onWait(1);
    return waiting.load(needed).finally(() => this.onWait(-1));
  }

  /** Runs `work`, whose reads find what has been loaded for `waiting`. */
  withLoaded<Result>(waiting: WaitingRead, work: () => Result): Result {
    const { current } = this;
    this.current = waiting;
    try {
      return work();
    } finally {
      this.current = current;
    }
  }

  /** Announces records that the running attempt will read. If one is missing, those after it are loaded with it. */
  expect(records: ExpectedRecords): void {
    if (!this.mayInterrupt) return;
    this.expected ??= [];
    this.expected.push(records);
  }

  /** Like `RecordStore.view`. */
  view(revision: number): Uint8Array | undefined {
    if (this.current?.has(revision)) return this.current.view(revision);
    if (this.mayInterrupt && this.isCold) throw new RecordsNeeded(this.expectedFrom(revision));
    return this.records.view(revision);
  }

  /**
   * Like `RecordStore.scan`. It can be interrupted after any record.
   * @param limitRecords the number of records to load at a time
   */
  scan(
    first: number,
    last: number,
    visit: (revision: number, bytes: Uint8Array) => boolean,
    limitRecords: number = COLD_SCAN_RECORDS,
  ): void {
    const loadedThrough = this.current?.loadedThrough(first) ?? first - 1;
    const mustLoad = (revision: number): boolean =>
      this.mayInterrupt && revision > loadedThrough && this.isCold;
    let missing = first <= last && mustLoad(first) ? first : undefined;
    if (missing === undefined)
      this.records.scan(first, last, (revision, bytes) => {
        if (!visit(revision, bytes) || revision === last) return false;
        if (mustLoad(revision + 1)) missing = revision + 1;
        return missing === undefined;
      });
    if (missing !== undefined)
      throw new RecordsNeeded({ first: missing, last, limitRecords, limitBytes: COLD_ROUND_BYTES });
  }

  /** In a cold store, loads the next slice of a scan that cannot be interrupted. */
  async loadSlice(first: number, last: number): Promise<void> {
    if (!this.isCold || first > last) return;
    // A slice can continue to the end of a transaction.
    const span = {
      first,
      last,
      limitRecords: COLD_SCAN_RECORDS + KV_OPS_MAX,
      limitBytes: COLD_ROUND_BYTES + KV_ITEM_MAX,
    };
    await this.loader!.loadSpan(span, this.queue.turnsOf(APPLYING));
  }

  /** See `RecordLoader.loadForRemoval`. Old records can be missing from the page cache of a warm store too. */
  async loadForRemoval(revisions: readonly number[], limitBytes: number): Promise<number> {
    if (this.loader === undefined || revisions.length === 0) return revisions.length;
    return this.loader.loadForRemoval(revisions, limitBytes, this.queue.turnsOf(REMOVING));
  }

  /** Loads all state items. Nothing else reads them, so they can be missing from the page cache of a warm store too. */
  async loadStateItems(): Promise<void> {
    await this.loader?.loadStateItems(this.queue.turnsOf(BACKGROUND));
  }

  /** Abandons the reads that wait in `read` or `resume`, because the store is about to be closed. They never settle. */
  stop(): void {
    this.isStopped = true;
  }

  /** Returns a missing record, and the records that are expected after it. */
  private expectedFrom(missing: number): number[] {
    for (const expected of this.expected ?? []) {
      const revisions = this.listed(expected);
      const at = revisions.indexOf(missing);
      if (at >= 0) return revisions.slice(at);
    }
    return [missing];
  }

  /** Lists expected records, as far as that is possible without the disk. */
  private listed(expected: ExpectedRecords): number[] {
    const revisions: number[] = [];
    try {
      this.attempt(() => {
        for (const revision of expected()) revisions.push(revision);
      });
    } catch (error) {
      if (!(error instanceof RecordsNeeded)) throw error;
    }
    return revisions;
  }
}
