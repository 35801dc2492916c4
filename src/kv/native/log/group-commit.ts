import type { EntryRun } from "../../../raft/entry-run.ts";
import type { HardState, LogIndex, Term } from "../../../raft/types.ts";
import { XdrWriter } from "../../../xdr/index.ts";
import { violated } from "../../platform/invariant.ts";
import { FrameBuilder } from "./frame-builder.ts";
import type { SegmentWriter } from "./segment-writer.ts";

export interface GroupCommitEvents {
  /** Called when a frame is durable at `offset` in the current segment, before the `durable` event. */
  written(frame: FrameBuilder, offset: number): void;
  /** All batches up to this one are durable. */
  durable(batchId: number): void;
  failed(error: unknown): void;
}

const WRITERS_KEPT = 2;

/**
 * Batches appends into frames. One durable write is in flight at a time, and appends that arrive meanwhile join
 * the next frame. A frame that is waiting for the next segment also keeps accepting entries.
 */
export class GroupCommit {
  private readonly segmentWriter: SegmentWriter;
  private readonly events: GroupCommitEvents;
  private readonly seed: number;
  private readonly frameLimitBytes: number;
  /** Frames that wait for the disk, oldest first; only the last takes further entries. */
  private readonly queue: FrameBuilder[] = [];
  private inFlight: FrameBuilder | undefined;
  private readonly idleWriters: XdrWriter[] = [];
  private nextSequence: number;
  private newestHardState: HardState;
  private savedHardState: HardState;
  private savedSequence: number;
  private reportedId = 0;
  private isWriting = false;
  /** Resolves when all queued frames are written, or cannot be. */
  private writing: Promise<void> = Promise.resolve();
  private failed = false;

  constructor(
    segmentWriter: SegmentWriter,
    events: GroupCommitEvents,
    state: { seed: number; nextSequence: number; hardState: HardState; frameLimitBytes: number },
  ) {
    this.segmentWriter = segmentWriter;
    this.events = events;
    this.seed = state.seed;
    this.nextSequence = state.nextSequence;
    this.newestHardState = state.hardState;
    this.savedHardState = state.hardState;
    this.savedSequence = state.nextSequence - 1;
    this.frameLimitBytes = state.frameLimitBytes;
  }

  get hardState(): HardState {
    return this.newestHardState;
  }

  /** The sequence number of the last durable frame. */
  get durableSequence(): number {
    return this.savedSequence;
  }

  get isTermDurable(): boolean {
    return this.savedHardState.currentTerm === this.newestHardState.currentTerm;
  }

  /** A queued frame restarts the log. */
  get willBeginAnew(): boolean {
    return this.queue.some((frame) => frame.beginsAnew);
  }

  /** Bytes of frames that are not durable yet. */
  get waitingBytes(): number {
    let bytes = this.inFlight?.sizeBytes ?? 0;
    for (const frame of this.queue) bytes += frame.sizeBytes;
    return bytes;
  }

  /**
   * Sets the hard state. The term and vote go into the next frame written, even one that is already queued, so they
   * may be durable early but never late. The commit index is never written early, because it refers to entries.
   */
  setHardState(hardState: HardState): void {
    if (!isSame(hardState, this.newestHardState)) this.newestHardState = hardState;
  }

  /**
   * Adds entries to the last queued frame. Starts new frames if it is full or the entries do not continue it.
   * @param prevTerm  the term of the entry that precedes `entries`
   */
  addEntries(entries: EntryRun, prevTerm: Term): void {
    const open = this.queue[this.queue.length - 1];
    let left = open?.endIndex === entries.firstIndex ? open.add(entries, this.frameLimitBytes) : entries;
    while (left.length > 0) {
      const { firstIndex } = left;
      const term = firstIndex === entries.firstIndex ? prevTerm : entries.termAt(firstIndex - 1);
      left = this.beginFrame(firstIndex, term).add(left, this.frameLimitBytes);
    }
  }

  /** Queues a frame that restarts the log at `firstIndex`. Later entries are added to that frame. */
  beginAnew(firstIndex: LogIndex, prevTerm: Term): void {
    this.beginFrame(firstIndex, prevTerm, true);
  }

  /** Ensures that a frame is queued to carry the hard state. */
  requireFrame(nextIndex: LogIndex, lastTerm: Term): void {
    if (this.queue.length === 0) this.beginFrame(nextIndex, lastTerm);
  }

  /** Ends batch `id`. It is reported as durable with the newest pending frame, or right away if there is none. */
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

  /** Lowers the durable `index` to just before the first entry that a queued frame overwrites. */
  stillValid(index: LogIndex): LogIndex {
    let valid = index;
    for (const frame of this.queue) {
      if (!frame.isWithoutEntries) valid = Math.min(valid, frame.firstIndex - 1);
    }
    return valid;
  }

  /** Writes the queued frames and any unsaved hard state. Returns early if no space will become available. */
  async flush(nextIndex: LogIndex, lastTerm: Term): Promise<void> {
    if (!isSame(this.newestHardState, this.savedHardState)) this.requireFrame(nextIndex, lastTerm);
    this.startWriting();
    await this.writing;
  }

  private beginFrame(firstIndex: LogIndex, prevTerm: Term, beginsAnew: boolean = false): FrameBuilder {
    const writer = this.idleWriters.pop() ?? new XdrWriter();
    const { commitIndex } = this.newestHardState;
    const sequence = this.nextSequence++;
    const frame = new FrameBuilder(writer, sequence, firstIndex, prevTerm, commitIndex, beginsAnew);
    this.queue.push(frame);
    return frame;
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

  private async write(frame: FrameBuilder): Promise<void> {
    if (frame.sequence !== this.savedSequence + 1)
      violated("log frames are written one at a time, in order", {
        sequence: frame.sequence,
        durableSequence: this.savedSequence,
      });
    this.inFlight = frame;
    const { currentTerm, votedFor } = this.newestHardState;
    const hardState = { currentTerm, votedFor, commitIndex: frame.commitIndex };
    const bytes = frame.finish(isSame(hardState, this.savedHardState) ? null : hardState, this.seed);
    const offset = await this.segmentWriter.write(bytes, frame, this.savedHardState);
    this.inFlight = undefined;
    this.savedHardState = hardState;
    this.savedSequence = frame.sequence;
    this.recycle(frame.writer);
    this.events.written(frame, offset);
    this.report(frame.lastBatchId);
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
