import type { EntryRun } from "../../../raft/entry-run.ts";
import type { HardState, LogIndex, Term } from "../../../raft/types.ts";
import { XdrWriter } from "../../../xdr/index.ts";
import { violated } from "../../platform/invariant.ts";
import { RecordBuilder } from "./record-builder.ts";
import type { SegmentWriter } from "./segment-writer.ts";

export interface GroupCommitEvents {
  /** Called when a record is durable at `offset` in the current segment, before the `durable` event. */
  written(record: RecordBuilder, offset: number): void;
  /** All batches up to this one are durable. */
  durable(batchId: number): void;
  failed(error: unknown): void;
}

const WRITERS_KEPT = 2;

/**
 * Batches appends into records. One write and its sync are in flight at a time, and appends that arrive meanwhile join
 * the next record. A record that is waiting for the next segment also keeps accepting entries.
 */
export class GroupCommit {
  private readonly segmentWriter: SegmentWriter;
  private readonly events: GroupCommitEvents;
  private readonly seed: number;
  private readonly recordLimitBytes: number;
  /** Records that wait for the disk, oldest first; only the last takes further entries. */
  private readonly queue: RecordBuilder[] = [];
  private inFlight: RecordBuilder | undefined;
  private readonly idleWriters: XdrWriter[] = [];
  private nextSequence: number;
  private newestHardState: HardState;
  private savedHardState: HardState;
  private savedSequence: number;
  private reportedId = 0;
  private isWriting = false;
  /** Resolves when all queued records are written, or cannot be. */
  private writing: Promise<void> = Promise.resolve();
  private failed = false;

  constructor(
    segmentWriter: SegmentWriter,
    events: GroupCommitEvents,
    state: { seed: number; nextSequence: number; hardState: HardState; recordLimitBytes: number },
  ) {
    this.segmentWriter = segmentWriter;
    this.events = events;
    this.seed = state.seed;
    this.nextSequence = state.nextSequence;
    this.newestHardState = state.hardState;
    this.savedHardState = state.hardState;
    this.savedSequence = state.nextSequence - 1;
    this.recordLimitBytes = state.recordLimitBytes;
  }

  get hardState(): HardState {
    return this.newestHardState;
  }

  /** The sequence number of the last durable record. */
  get durableSequence(): number {
    return this.savedSequence;
  }

  get isTermDurable(): boolean {
    return this.savedHardState.currentTerm === this.newestHardState.currentTerm;
  }

  /** A queued record restarts the log. */
  get willBeginAnew(): boolean {
    return this.queue.some((record) => record.beginsAnew);
  }

  /** Bytes of records that are not durable yet. */
  get waitingBytes(): number {
    let bytes = this.inFlight?.sizeBytes ?? 0;
    for (const record of this.queue) bytes += record.sizeBytes;
    return bytes;
  }

  /**
   * Sets the hard state. The term and vote go into the next record written, even one that is already queued, so they
   * may be durable early but never late. The commit index is never written early, because it refers to entries.
   */
  setHardState(hardState: HardState): void {
    if (!isSame(hardState, this.newestHardState)) this.newestHardState = hardState;
  }

  /**
   * Adds entries to the last queued record. Starts new records if it is full or the entries do not continue it.
   * @param prevTerm  the term of the entry that precedes `entries`
   */
  addEntries(entries: EntryRun, prevTerm: Term): void {
    const open = this.queue[this.queue.length - 1];
    let left = open?.endIndex === entries.firstIndex ? open.add(entries, this.recordLimitBytes) : entries;
    while (left.length > 0) {
      const { firstIndex } = left;
      const term = firstIndex === entries.firstIndex ? prevTerm : entries.termAt(firstIndex - 1);
      left = this.beginRecord(firstIndex, term).add(left, this.recordLimitBytes);
    }
  }

  /** Queues a record that restarts the log at `firstIndex`. Later entries are added to that record. */
  beginAnew(firstIndex: LogIndex, prevTerm: Term): void {
    this.beginRecord(firstIndex, prevTerm, true);
  }

  /** Ensures that a record is queued to carry the hard state. */
  requireRecord(nextIndex: LogIndex, lastTerm: Term): void {
    if (this.queue.length === 0) this.beginRecord(nextIndex, lastTerm);
  }

  /** Ends batch `id`. It is reported as durable with the newest pending record, or right away if there is none. */
  endBatch(id: number): void {
    const newest = this.queue[this.queue.length - 1] ?? this.inFlight;
    if (newest === undefined) {
      queueMicrotask(() => this.report(id));
    } else {
      newest.lastBatchId = id;
      newest.commitIndex = this.newestHardState.commitIndex;
    }
    this.startWriting();
  }

  /** Lowers the durable `index` to just before the first entry that a queued record overwrites. */
  stillValid(index: LogIndex): LogIndex {
    let valid = index;
    for (const record of this.queue) {
      if (!record.isWithoutEntries) valid = Math.min(valid, record.firstIndex - 1);
    }
    return valid;
  }

  /** Writes the queued records and any unsaved hard state. Returns early if no space will become available. */
  async flush(nextIndex: LogIndex, lastTerm: Term): Promise<void> {
    if (!isSame(this.newestHardState, this.savedHardState)) this.requireRecord(nextIndex, lastTerm);
    this.startWriting();
    await this.writing;
  }

  private beginRecord(firstIndex: LogIndex, prevTerm: Term, beginsAnew: boolean = false): RecordBuilder {
    const writer = this.idleWriters.pop() ?? new XdrWriter();
    const { commitIndex } = this.newestHardState;
    const sequence = this.nextSequence++;
    const record = new RecordBuilder(writer, sequence, firstIndex, prevTerm, commitIndex, beginsAnew);
    this.queue.push(record);
    return record;
  }

  private startWriting(): void {
    if (this.isWriting || this.queue.length === 0 || this.failed) return;
    this.isWriting = true;
    this.writing = this.writeAll();
  }

  private async writeAll(): Promise<void> {
    try {
      for (let next = this.queue[0]; next !== undefined; next = this.queue[0]) {
        if (!(await this.segmentWriter.roomFor(next))) return;
        this.queue.shift();
        await this.write(next);
      }
    } catch (error) {
      this.failed = true;
      this.events.failed(error);
    } finally {
      // Clear the flag synchronously with the last check of the queue, so that any later append starts a new write.
      this.isWriting = false;
    }
  }

  private async write(record: RecordBuilder): Promise<void> {
    if (record.sequence !== this.savedSequence + 1)
      violated("log records are written one at a time, in order", {
        sequence: record.sequence,
        durableSequence: this.savedSequence,
      });
    this.inFlight = record;
    const { currentTerm, votedFor } = this.newestHardState;
    const hardState = { currentTerm, votedFor, commitIndex: record.commitIndex };
    const bytes = record.finish(isSame(hardState, this.savedHardState) ? null : hardState, this.seed);
    const offset = await this.segmentWriter.write(bytes, record, this.savedHardState);
    this.inFlight = undefined;
    this.savedHardState = hardState;
    this.savedSequence = record.sequence;
    this.recycle(record.writer);
    this.events.written(record, offset);
    this.report(record.lastBatchId);
  }

  private recycle(writer: XdrWriter): void {
    if (this.idleWriters.length === WRITERS_KEPT) return;
    writer.truncate(0);
    this.idleWriters.push(writer);
  }

  private report(batchId: number): void {
    if (this.failed || batchId <= this.reportedId) return;
    this.reportedId = batchId;
    this.events.durable(batchId);
  }
}

function isSame(a: HardState, b: HardState): boolean {
  return a.currentTerm === b.currentTerm && a.votedFor === b.votedFor && a.commitIndex === b.commitIndex;
}
