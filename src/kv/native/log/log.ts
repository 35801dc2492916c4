/**
 * The write-ahead log, which stores entries and hard state as one stream of frames in preallocated segment files
 * (`idl/log.x`). Start reading at `Log.append` below, then `group-commit.ts`. `recovery.ts` reads the log at start-up.
 *
 * Group commit needs no timer: one write and its sync are in flight at a time, and everything appended meanwhile forms
 * the next write. Frames are written in the order of the appends, so an entry is never on disk before its term.
 */

import { type Shortage, shortageOf } from "../../../base/shortage.ts";
import { TaskChain } from "../../../base/task-chain.ts";
import { type Allocate, ENTRY_FIXED_BYTES, type EntryRun } from "../../../raft/entry-run.ts";
import type { LogIndex, LogPosition, ServerId, Term } from "../../../raft/types.ts";
import { LOG_ENTRY_MAX } from "../../gen/log.ts";
import { violated } from "../../platform/invariant.ts";
import type { Disk } from "../../platform/ports.ts";
import { DEFAULT_SEGMENT_BYTES, DEFAULT_TAIL_LIMIT_BYTES } from "../policy.ts";
import { changesTermOrVote, type LogBatch, requireForward, requirePlace, requireRun } from "./batch.ts";
import { DiscardedSegments } from "./discarded-segments.ts";
import type { EntryTable } from "./entry-table.ts";
import type { EntryTail } from "./entry-tail.ts";
import { EntriesGoneError, LogGoneError } from "./errors.ts";
import { checksumSeed, FRAME_OVERHEAD_BYTES, HEADER_BYTES, segmentNumber } from "./format.ts";
import type { FrameBuilder } from "./frame-builder.ts";
import { GroupCommit, type GroupCommitEvents } from "./group-commit.ts";
import type { LogOptions, RecoveredLog } from "./log-options.ts";
import { LogReader } from "./log-reader.ts";
import { createFirstSegment, type RecoveredState, recover } from "./recovery.ts";
import { closeSegment, SegmentList } from "./segment-list.ts";
import { SegmentWriter } from "./segment-writer.ts";
import { SPARE_NAME, SpareSegment } from "./spare-segment.ts";
import type { TermTable } from "./term-table.ts";

/** On a full disk, `hasRoomFor` reserves 1/64 of a segment for votes and other small frames. */
const RESERVE_PART = 64;
const FRAME_PART = 16;
const XDR_PADDING_MAX = 3;

export class Log {
  /** A random id, chosen when the log is created. */
  readonly id: number;
  /** Called once per durable write, with the highest id of the batches that are durable. */
  onDurable: (batchId: number) => void = () => {};
  /** Called once, with the first error of a write or a sync. It is never tried again: the owner ends the process. */
  onFailure: (error: unknown) => void = () => {};

  private readonly segmentBytes: number;
  private readonly entryLimitBytes: number;
  private readonly terms: TermTable;
  private readonly table: EntryTable;
  private readonly tail: EntryTail;
  private readonly segments: SegmentList;
  private readonly discarded: DiscardedSegments;
  private readonly spare: SpareSegment;
  private readonly segmentWriter: SegmentWriter;
  private readonly writer: GroupCommit;
  private readonly reader: LogReader;

  private durable: LogIndex;
  private readonly discards = new TaskChain();
  /** Counts how often entries were replaced. */
  private truncations = 0;
  private found: RecoveredLog;
  private failure: { readonly error: unknown } | null = null;
  private closing = false;

  /**
   * Opens the log in the directory, or makes a new one.
   *
   * @throws LogDamagedError when it is not what was written; nothing was changed on disk then
   * @throws LogGoneError
   */
  static async open(disk: Disk, options: LogOptions): Promise<Log> {
    const segmentBytes = options.segmentBytes ?? DEFAULT_SEGMENT_BYTES;
    const tailLimitBytes = options.tailLimitBytes ?? DEFAULT_TAIL_LIMIT_BYTES;
    const names = await disk.list();
    const numbers = names.map(segmentNumber).filter((number) => number !== undefined);
    numbers.sort((a, b) => a - b);
    const isNew = numbers.length === 0;
    if (isNew && options.isExpected === true) throw new LogGoneError(`there is no log in ${disk.path}`);
    const firstBytes = options.firstSegmentBytes ?? segmentBytes;
    const state = isNew
      ? await createFirstSegment(disk, options.random.identifier(), firstBytes, tailLimitBytes)
      : await recover(disk, numbers, segmentBytes, tailLimitBytes, options.reach);
    if (!isNew && (await disk.list()).includes(SPARE_NAME)) await disk.remove(SPARE_NAME);
    await disk.syncDirectory();
    const log = new Log(disk, options, segmentBytes, state);
    // Delete the segments before the first entry. A crash just after the log was reset can leave such segments behind.
    await log.discardSegments(log.firstIndex - 1, false);
    return log;
  }

  private constructor(disk: Disk, options: LogOptions, segmentBytes: number, state: RecoveredState) {
    this.id = state.logId;
    this.segmentBytes = segmentBytes;
    this.entryLimitBytes = Math.min(LOG_ENTRY_MAX, largestEntryIn(segmentBytes));
    this.terms = state.terms;
    this.table = state.table;
    this.tail = state.tail;
    this.durable = state.table.lastIndex;
    this.segments = new SegmentList(state.segments);
    const failed = (error: unknown): void => this.fail(error);
    const spareEvents = { changed: () => this.spareChanged(), failed };
    this.discarded = new DiscardedSegments(disk, failed);
    const reuse = { discarded: this.discarded, segments: this.segments };
    this.spare = new SpareSegment(disk, segmentBytes, options.freeBytes, spareEvents, reuse);
    this.segmentWriter = new SegmentWriter(disk, this.segments, this.spare, state.logId);
    const seed = checksumSeed(state.logId);
    const frameLimitBytes = options.frameLimitBytes ?? segmentBytes / FRAME_PART;
    this.writer = new GroupCommit(this.segmentWriter, this.writerEvents(), {
      ...state,
      seed,
      frameLimitBytes,
    });
    this.reader = new LogReader(disk, this.segments, this.table, this.terms, seed);
    this.found = {
      hardState: state.hardState,
      configurations: state.configurations,
      firstIndex: this.firstIndex,
      lastIndex: this.lastIndex,
      tornBytes: state.tornBytes,
      hasLostEnd: state.hasLostEnd,
    };
    this.spare.prepare();
  }

  get recovered(): RecoveredLog {
    return this.found;
  }

  /** The oldest entry that can be read; `lastIndex + 1` when there is none. */
  get firstIndex(): LogIndex {
    return this.table.firstIndex;
  }

  get lastIndex(): LogIndex {
    return this.table.lastIndex;
  }

  /** The index up to which the log's current entries are on disk. It decreases if entries are replaced. */
  get durableIndex(): LogIndex {
    return this.durable;
  }

  /** Number of the last frame that is durable: it only grows, so it tells a log from an older copy of itself. */
  get durableSequence(): number {
    return this.writer.durableSequence;
  }

  /** The newest term that was appended is on disk. */
  get isTermDurable(): boolean {
    return this.writer.isTermDurable;
  }

  /**
   * Whether the log is short of disk space or file descriptors. The current segment may still have room for frames.
   */
  get full(): boolean {
    return this.shortage !== null;
  }

  /** The resource that the system has run out of, or null if there is no shortage. */
  get shortage(): Shortage | null {
    return this.spare.shortage;
  }

  get segmentCount(): number {
    return this.segments.count;
  }

  /** Bytes that the segments take on disk. */
  get sizeBytes(): number {
    return this.segments.sizeBytes;
  }

  /** The disk space that the log already holds for future frames. */
  get preallocatedBytes(): number {
    return this.segmentWriter.freeBytes + this.spare.allocatedBytes;
  }

  /** How many more bytes of frames fit if the disk has this much free space. The log grows by whole segments. */
  capacityWith(freeBytes: number): number {
    const segments = Math.floor((freeBytes + this.spare.allocatedBytes) / this.segmentBytes);
    return this.segmentWriter.freeBytes + segments * this.segmentBytes;
  }

  /** Bytes of data in all entries after `index`. */
  dataBytesAfter(index: LogIndex): number {
    let bytes = 0;
    for (let at = Math.max(index + 1, this.firstIndex); at <= this.lastIndex; at++)
      bytes += this.table.sizeAt(at);
    return bytes;
  }

  /** The index to discard up to so that the log fits `limitBytes`, or one segment if that is more. */
  lastIndexBeyond(limitBytes: number): LogIndex {
    return this.segments.lastIndexBeyond(limitBytes);
  }

  /** @param index  from `firstIndex − 1` to `lastIndex` */
  termAt(index: LogIndex): Term {
    this.requireIndex(index, this.firstIndex - 1);
    return this.terms.termAt(index);
  }

  /** Bytes of data in an entry. */
  sizeAt(index: LogIndex): number {
    this.requireIndex(index, this.firstIndex);
    return this.table.sizeAt(index);
  }

  /**
   * Whether entries of this size may be appended. On a full disk they must fit into the current segment and leave a
   * reserve for votes and other small frames. Check this before accepting entries: an append that does not fit waits
   * for space, and blocks all later appends.
   */
  hasRoomFor(dataBytes: number, entryCount: number = 1): boolean {
    if (!this.full) return true;
    return !this.spare.isBlocked && this.fitsCurrentSegment(dataBytes, entryCount);
  }

  /**
   * Returns a promise if the entries need a segment that is still being prepared. `hasRoomFor` is reliable only
   * after it resolves, because the disk may turn out to be full.
   */
  pendingRoomFor(dataBytes: number, entryCount: number): Promise<void> | undefined {
    const { preparation } = this.spare;
    if (preparation === undefined || this.full) return undefined;
    return this.fitsCurrentSegment(dataBytes, entryCount) ? undefined : preparation;
  }

  private fitsCurrentSegment(dataBytes: number, entryCount: number): boolean {
    const frameBytes = FRAME_OVERHEAD_BYTES + dataBytes + entryCount * (ENTRY_FIXED_BYTES + XDR_PADDING_MAX);
    const reserveBytes = this.segmentBytes / RESERVE_PART;
    return this.writer.waitingBytes + frameBytes + reserveBytes <= this.segmentWriter.freeBytes;
  }

  /**
   * Puts a batch at the end of the log, in memory at once and on disk soon; `onDurable` tells when.
   * A hard state that differs only in its commitIndex causes no write: it goes along with the next one.
   *
   * @throws RangeError when the batch contradicts what is in the log; nothing has changed then
   */
  append(batch: LogBatch): void {
    const { id, hardState, restart = null, entries } = batch;
    const before = this.writer.hardState;
    if (hardState !== null) requireForward(before, hardState);
    if (entries.length > 0) this.requireContiguous(entries, restart);
    this.assertKeepsCommitted(batch);
    const mustWrite = hardState !== null && changesTermOrVote(before, hardState);
    if (hardState !== null) this.writer.setHardState(hardState);
    if (restart !== null) this.beginAnew(restart);
    if (entries.length > 0) this.appendEntries(entries);
    else if (mustWrite) this.writer.requireFrame(this.lastIndex + 1, this.terms.lastTerm);
    this.writer.endBatch(id);
  }

  /** Whether `entriesFrom` returns this entry without reading the disk. */
  isCached(index: LogIndex): boolean {
    return index >= this.tail.firstIndex;
  }

  /** Returns entries `from` to `to` inclusive, which must be cached. */
  cachedEntries(from: LogIndex, to: LogIndex): EntryRun[] {
    this.requireIndex(from, this.tail.firstIndex);
    this.requireIndex(to, from);
    return this.tail.slice(from, to, Number.POSITIVE_INFINITY);
  }

  /**
   * Returns entries `from` to `to` inclusive: as many as fit `limitBytes` of data, but at least one. Cached entries are
   * returned synchronously. A read from disk returns a promise, and stops at the end of a segment. It rejects with
   * LogDamagedError if the entries are corrupt, or with EntriesGoneError if they were replaced during the read.
   * @param allocate  supplies the memory for a read from disk. Default: a new buffer.
   * @throws RangeError if the log does not hold the whole range
   */
  entriesFrom(
    from: LogIndex,
    to: LogIndex,
    limitBytes: number,
    allocate?: Allocate,
  ): EntryRun[] | Promise<EntryRun[]> {
    this.requireIndex(from, this.firstIndex);
    this.requireIndex(to, from);
    if (this.isCached(from)) return this.tail.slice(from, to, limitBytes);
    return this.readEntries(from, Math.min(to, this.tail.firstIndex - 1), limitBytes, allocate);
  }

  /**
   * Saves a term and a vote, and resolves when they are durable. Must be called before the first append.
   * @throws the disk's error
   */
  async enterTerm(currentTerm: Term, votedFor: ServerId): Promise<void> {
    const { hardState } = this.found;
    const isNews = currentTerm > hardState.currentTerm;
    const isVoteLeft = currentTerm === hardState.currentTerm && hardState.votedFor === 0;
    if (!isNews && !isVoteLeft) return;
    this.found = { ...this.found, hardState: { ...hardState, currentTerm, votedFor } };
    this.writer.setHardState(this.found.hardState);
    await this.writer.flush(this.lastIndex + 1, this.terms.lastTerm);
    if (this.failure !== null) throw this.failure.error;
    if (!this.writer.isTermDurable) throw new Error("the log was closed before the term was written");
  }

  /** Whether `discardThrough` would remove a segment. */
  hasSegmentThrough(index: LogIndex): boolean {
    return this.segments.canDiscardOldest(index);
  }

  /**
   * Removes the segments that hold only entries up to `index`, which must be durable elsewhere.
   * @param keepsFiles  whether the disk has room to keep a few files briefly, for reuse. Default: all are deleted.
   */
  discardThrough(index: LogIndex, keepsFiles: boolean = false): Promise<void> {
    return this.discards.run(() =>
      this.discardSegments(index, keepsFiles).catch((error: unknown) => this.fail(error)),
    );
  }

  /** Evicts entries up to `index`, which are unlikely to be read again, before V8 promotes them. */
  evictThrough(index: LogIndex): void {
    this.tail.discardBefore(Math.min(index, this.durable) + 1);
  }

  /** Deletes the files that were not reused, and retries what a full disk has prevented. Call it at each poll. */
  retry(): void {
    this.discarded.poll();
    if (this.discarded.hasSurplus) void this.discardThrough(this.firstIndex - 1, true);
    if (this.full) this.spare.retry();
  }

  /** Writes what was appended, unless the disk is full or has failed, and closes the files. Appending ends here. */
  async close(): Promise<void> {
    this.closing = true;
    if (this.full) await this.spare.close();
    if (this.failure === null) await this.writer.flush(this.lastIndex + 1, this.terms.lastTerm);
    await this.spare.close();
    if (this.failure === null && !this.discarded.isEmpty) void this.discardThrough(this.firstIndex - 1);
    await this.discards.idle();
    for (const segment of this.segments.all()) await closeSegment(segment);
  }

  /**
   * Writes a commit index now, instead of with the next frame. Errors are reported through `onFailure`.
   * @param commitIndex  the index of an entry that has been appended
   */
  saveCommitIndex(commitIndex: LogIndex): void {
    const { hardState } = this.writer;
    if (this.failure !== null || this.full || this.closing || commitIndex < hardState.commitIndex) return;
    const { firstIndex, lastIndex } = this;
    if (commitIndex < firstIndex - 1 || commitIndex > lastIndex)
      violated("the log contains the commit index that it saves", { commitIndex, firstIndex, lastIndex });
    this.writer.setHardState({ ...hardState, commitIndex });
    void this.writer.flush(this.lastIndex + 1, this.terms.lastTerm);
  }

  private writerEvents(): GroupCommitEvents {
    return {
      written: (frame, offset) => this.frameWritten(frame, offset),
      durable: (batchId) => this.onDurable(batchId),
      failed: (error) => this.fail(error),
    };
  }

  private appendEntries(entries: EntryRun): void {
    if (entries.firstIndex <= this.lastIndex) this.truncateFrom(entries.firstIndex);
    this.writer.addEntries(entries, this.terms.lastTerm);
    for (let index = entries.firstIndex; index <= entries.lastIndex; index++) {
      this.terms.append(index, entries.termAt(index));
      this.table.append(entries.sizeAt(index));
    }
    this.tail.push(entries);
  }

  private beginAnew({ index, term }: LogPosition): void {
    this.truncations += 1;
    this.terms.restart(index, term);
    this.table.restart(index + 1);
    this.tail.restart(index + 1);
    // The log now begins after `index`, but the frame that stores this position is not written yet. Until it is,
    // `index` must not count as durable.
    this.durable = index - 1;
    this.writer.beginAnew(index + 1, term);
  }

  private truncateFrom(index: LogIndex): void {
    this.truncations += 1;
    this.terms.truncateFrom(index);
    this.table.truncateFrom(index);
    this.tail.truncateFrom(index);
    this.durable = Math.min(this.durable, index - 1);
  }

  private frameWritten(frame: FrameBuilder, offset: number): void {
    // Ignore the written frame if a reset of the log is queued, which makes the frame's entries obsolete.
    if (this.writer.willBeginAnew) return;
    if (frame.beginsAnew) void this.discardThrough(frame.firstIndex - 1);
    else if (frame.isWithoutEntries) return;
    this.table.place(frame.firstIndex, frame.endIndex - 1, offset);
    this.durable = this.writer.stillValid(frame.endIndex - 1);
    if (this.durable > this.lastIndex)
      violated("the log contains every entry that it reports as durable", {
        durableIndex: this.durable,
        lastIndex: this.lastIndex,
      });
    this.tail.evict(this.durable);
  }

  private async readEntries(
    from: LogIndex,
    to: LogIndex,
    limitBytes: number,
    allocate?: Allocate,
  ): Promise<EntryRun[]> {
    const { truncations } = this;
    const entries = await this.reader.read(from, to, limitBytes, allocate);
    if (truncations === this.truncations) return [entries];
    if (from < this.firstIndex || to > this.lastIndex) {
      throw new EntriesGoneError(`entries ${from} to ${to} were replaced while being read`);
    }
    return this.entriesFrom(from, to, limitBytes, allocate);
  }

  private async discardSegments(index: LogIndex, keepsFiles: boolean): Promise<void> {
    const { segments, discarded } = this;
    while (segments.canDiscardOldest(index)) {
      const segment = segments.takeOldest();
      this.forgetBefore(segments.oldest.firstIndex);
      await closeSegment(segment);
      discarded.add(segment.name);
    }
    if (discarded.isEmpty) return;
    if (!keepsFiles) discarded.giveUp();
    if ((await discarded.deleteSurplus()) && this.full) this.spare.prepare();
  }

  private forgetBefore(index: LogIndex): void {
    this.terms.discardBefore(index - 1);
    this.table.discardBefore(index);
    this.tail.discardBefore(index);
  }

  private spareChanged(): void {
    if (this.full && this.closing) void this.spare.close();
  }

  private fail(error: unknown): void {
    if (this.failure !== null) return;
    // During shutdown, stop preparing the next segment, because a frame that waits for it would keep the log from
    // closing.
    if (this.closing) void this.spare.close();
    // Do not report a lack of space while the log is closing. The write that was waiting for space
    // was never acknowledged.
    if (this.closing && shortageOf(error) !== undefined) return;
    this.failure = { error };
    this.onFailure(error);
  }

  private requireContiguous(entries: EntryRun, restart: LogPosition | null): void {
    const end = restart ?? { index: this.lastIndex, term: 0 };
    const firstIndex = restart === null ? this.firstIndex : restart.index + 1;
    const prevIndex = requirePlace(entries.firstIndex, firstIndex, end.index) - 1;
    const prevTerm = restart === null ? this.terms.termAt(prevIndex) : restart.term;
    requireRun(entries, prevTerm, this.entryLimitBytes);
  }

  private assertKeepsCommitted({ restart = null, entries }: LogBatch): void {
    const { commitIndex } = this.writer.hardState;
    if (entries.length > 0 && entries.firstIndex <= commitIndex)
      violated("a committed entry is never replaced", { index: entries.firstIndex, commitIndex });
    if (restart !== null && restart.index < commitIndex)
      violated("the log never restarts before its commit index", { index: restart.index, commitIndex });
  }

  private requireIndex(index: LogIndex, least: LogIndex): void {
    if (index >= least && index <= this.lastIndex) return;
    throw new RangeError(
      `entry ${index} is not in the log, which holds ${this.firstIndex} to ${this.lastIndex}`,
    );
  }
}

/** Returns the data size of the largest entry that fits into an empty segment. */
function largestEntryIn(segmentBytes: number): number {
  return segmentBytes - HEADER_BYTES - FRAME_OVERHEAD_BYTES - ENTRY_FIXED_BYTES - XDR_PADDING_MAX;
}
