/**
 * Reads the log from disk when it is opened, and repairs its end.
 *
 * Each frame is written only after the one before it was durable, and a segment gets its name only after its
 * header and first frame were. So a crash can leave exactly one thing behind: a last frame, in the last
 * segment, that is not whole. That is erased. If its sectors show that it was whole once, it counts as a lost end of
 * the log. Everything else that does not check is damage, and stops the server before anything on the disk is changed.
 *
 * A reused file has old frames after the last one. Their sequence numbers are lower than any that can still come,
 * and their values hold nothing that resembles a later frame (ADR 61).
 *
 * We assume that the disk writes sectors as a whole or not at all, and does not touch bytes beside
 * those that it is told to write: a frame begins in the sector in which the one before it ends.
 *
 * Tested in `test/kv/native/log/log-recovery.test.ts`.
 */

import { closing } from "../../../base/closing.ts";
import type { ConfigurationEntry } from "../../../raft/index.ts";
import {
  EntryKind,
  type HardState,
  type LogIndex,
  type LogPosition,
  type Term,
} from "../../../raft/types.ts";
import { type LogFrameBody, logFrameBodyCodec } from "../../gen/log.ts";
import type { Disk, DiskFile } from "../../platform/ports.ts";
import { isDamagedFrame } from "./damaged-frame.ts";
import { EntryTable } from "./entry-table.ts";
import { EntryTail } from "./entry-tail.ts";
import { LogDamagedError } from "./errors.ts";
import {
  asBuffer,
  checksumSeed,
  decodeChecked,
  decodeHeader,
  encodeHeader,
  endBeforeZeros,
  endMark,
  type Frame,
  frameAt,
  HEADER_BYTES,
  type SegmentHeader,
  segmentName,
  tornBytesAt,
} from "./format.ts";
import { findLaterFrame } from "./frame-search.ts";
import { markFollowed, newSegment, type Segment } from "./segment-list.ts";
import { SPARE_NAME, writeZeros } from "./spare-segment.ts";
import { TermTable } from "./term-table.ts";

/** The state that the frames of all segments amount to. */
export interface RecoveredState {
  readonly logId: number;
  readonly segments: Segment[];
  readonly terms: TermTable;
  readonly table: EntryTable;
  readonly tail: EntryTail;
  readonly hardState: HardState;
  /** The configurations that the log holds, with their indexes, ascending. */
  readonly configurations: readonly ConfigurationEntry[];
  readonly nextSequence: number;
  /** Bytes of an unfinished last frame that were erased. */
  readonly tornBytes: number;
  /** The last segment has lost durable bytes: its file was truncated, or its last frame is damaged. */
  readonly hasLostEnd: boolean;
}

/** The log position up to which the store has applied entries. */
export interface LogReach extends LogPosition {
  /** The position was committed in this term or before. */
  readonly inTerm: Term;
}

/** Makes the first segment of a new log. */
export async function createFirstSegment(
  disk: Disk,
  logId: number,
  segmentBytes: number,
  tailLimitBytes: number,
): Promise<RecoveredState> {
  const hardState: HardState = { currentTerm: 0, votedFor: 0, commitIndex: 0 };
  const position = { segment: 1, sequence: 1, prevIndex: 0, prevTerm: 0 };
  const attributes = { beginsAnew: false, fileBytes: segmentBytes, isFollowed: false };
  return {
    logId,
    segments: [await createSegment(disk, { logId, ...position, hardState, ...attributes })],
    terms: new TermTable(0, 0),
    table: new EntryTable(1),
    tail: new EntryTail(1, tailLimitBytes),
    hardState,
    configurations: [],
    nextSequence: 1,
    tornBytes: 0,
    hasLostEnd: false,
  };
}

/** Creates an empty segment under a temporary name, and renames it once it is durable. */
async function createSegment(disk: Disk, header: SegmentHeader): Promise<Segment> {
  if ((await disk.list()).includes(SPARE_NAME)) await disk.remove(SPARE_NAME);
  {
    await using unfinished = closing(await disk.create(SPARE_NAME));
    await unfinished.write(0, encodeHeader(header));
    await writeZeros(unfinished, HEADER_BYTES, header.fileBytes);
    await unfinished.sync();
  }
  const file = await disk.openDurable(SPARE_NAME);
  await disk.rename(SPARE_NAME, segmentName(header.segment));
  return newSegment(file, header, HEADER_BYTES);
}

/** Describes the end of the last segment, which recovery rewrites before the log is used. */
interface SegmentEnd {
  /** The offset of the last complete frame, or 0 (the header's offset) if the segment has no frames. */
  readonly lastFrameAt: number;
  readonly usedBytes: number;
  readonly tornBytes: number;
}

/**
 * Reads all segments and repairs the end of the last one. The entries are checked and indexed, but stay on disk.
 *
 * @param segmentNumbers  as found in the directory, ascending, at least one
 * @param reach  see `LogOptions.reach`
 * @throws LogDamagedError; nothing was changed then
 */
export async function recover(
  disk: Disk,
  segmentNumbers: readonly number[],
  segmentBytes: number,
  tailLimitBytes: number,
  reach?: LogReach | null,
): Promise<RecoveredState> {
  const recovery = new Recovery(disk);
  try {
    for (const number of segmentNumbers) await recovery.readSegment(number);
    await recovery.repair(segmentBytes, reach);
    return recovery.state(tailLimitBytes);
  } catch (error) {
    await recovery.abandon();
    throw error;
  }
}

class Recovery {
  private readonly disk: Disk;
  private readonly files: DiskFile[] = [];
  private readonly segments: Segment[] = [];
  private header: SegmentHeader | undefined;
  private seed = 0;
  private terms = new TermTable(0, 0);
  private table = new EntryTable(1);
  private hardState: HardState = { currentTerm: 0, votedFor: 0, commitIndex: 0 };
  private configurations: ConfigurationEntry[] = [];
  private nextSequence = 0;
  /** The memory into which every segment is read. A buffer for each would stay until a full garbage collection. */
  private buffer = new Uint8Array(0);
  /** The contents of the segment that was read last. `end` describes where its frames end. */
  private bytes: Buffer = Buffer.alloc(0);
  private end: SegmentEnd = { lastFrameAt: 0, usedBytes: 0, tornBytes: 0 };
  private hasLostEnd = false;

  constructor(disk: Disk) {
    this.disk = disk;
  }

  async readSegment(number: number): Promise<void> {
    const name = segmentName(number);
    const expected = this.header === undefined ? number : this.header.segment + 1;
    if (number !== expected)
      throw this.damaged(segmentName(expected), 0, "this segment of the log is missing");
    const file = await this.disk.openDurable(name);
    this.files.push(file);
    const sizeBytes = await file.size();
    if (sizeBytes > this.buffer.length) this.buffer = new Uint8Array(sizeBytes);
    this.bytes = asBuffer(await file.read(0, sizeBytes, this.buffer));
    const header = decodeHeader(this.bytes, this.pathOf(name), number);
    this.startSegment(header, name);
    const segment = newSegment(file, header, HEADER_BYTES);
    this.segments.push(segment);
    this.readFrames(segment);
  }

  /**
   * Checks and repairs the end of the last segment. If the log lacks the entry at `reach`, it restarts after
   * that position instead, and an unfinished end is left in place. That end is what justifies the restart, so
   * a server that is killed halfway must find it again.
   */
  async repair(segmentBytes: number, reach: LogReach | null | undefined): Promise<void> {
    const last = this.segments[this.segments.length - 1]!;
    this.requireEndOfLog(last);
    await this.markSecondLast();
    this.hasLostEnd =
      this.bytes.length < last.capacityBytes ||
      isDamagedFrame(this.bytes, this.end.usedBytes, this.nextSequence, this.seed);
    await this.confirmLastFrame(last);
    if (reach && !this.holds(reach)) await this.restartAfter(reach, segmentBytes);
    else if (reach !== null && (this.hasLostEnd || this.end.tornBytes > 0)) await this.clearEnd(last);
  }

  private async restartAfter(reach: LogReach, segmentBytes: number): Promise<void> {
    const { currentTerm } = this.hardState;
    if (reach.inTerm > currentTerm)
      this.hardState = { ...this.hardState, currentTerm: reach.inTerm, votedFor: 0 };
    const { logId } = this.header!;
    const segment = this.header!.segment + 1;
    const { nextSequence: sequence, hardState } = this;
    const { index: prevIndex, term: prevTerm } = reach;
    const attributes = { beginsAnew: true, fileBytes: segmentBytes, isFollowed: false };
    this.header = { logId, segment, sequence, prevIndex, prevTerm, hardState, ...attributes };
    this.beginAnew(this.header);
    this.segments.push(await createSegment(this.disk, this.header));
  }

  state(tailLimitBytes: number): RecoveredState {
    const commitIndex = Math.min(this.hardState.commitIndex, this.table.lastIndex);
    return {
      logId: this.header!.logId,
      segments: this.segments,
      terms: this.terms,
      table: this.table,
      tail: new EntryTail(this.table.lastIndex + 1, tailLimitBytes),
      hardState: { ...this.hardState, commitIndex },
      configurations: this.configurations,
      nextSequence: this.nextSequence,
      tornBytes: this.end.tornBytes,
      hasLostEnd: this.hasLostEnd,
    };
  }

  async abandon(): Promise<void> {
    for (const file of this.files) await file.close();
  }

  private startSegment(header: SegmentHeader, name: string): void {
    const previous = this.header;
    this.header = header;
    if (previous === undefined) {
      this.seed = checksumSeed(header.logId);
      this.nextSequence = header.sequence;
      this.hardState = header.hardState;
      this.restartAt(header.prevIndex, header.prevTerm);
      return;
    }
    if (header.logId !== previous.logId) throw this.damaged(name, 0, "this segment belongs to another log");
    if (header.sequence !== this.nextSequence) {
      const place = segmentName(previous.segment);
      throw this.damaged(place, this.end.usedBytes, `record ${this.nextSequence} is damaged or missing`);
    }
    if (header.beginsAnew) {
      this.beginAnew(header);
    } else if (header.prevIndex > this.table.lastIndex || !this.agrees(header.prevIndex, header.prevTerm)) {
      throw this.damaged(name, 0, "the segment does not continue the previous segment");
    }
  }

  /** Loads a segment's frames, stopping at the first position that holds no valid next frame. */
  private readFrames(segment: Segment): void {
    let at = HEADER_BYTES;
    let lastFrameAt = 0;
    for (;;) {
      const frame = frameAt(this.bytes, at, this.seed);
      if (frame === undefined || frame.sequence !== this.nextSequence) break;
      this.takeFrame(frame, segment, at);
      this.nextSequence += 1;
      lastFrameAt = at;
      at = frame.end;
    }
    segment.usedBytes = at;
    this.end = { lastFrameAt, usedBytes: at, tornBytes: 0 };
  }

  private takeFrame(frame: Frame, segment: Segment, at: number): void {
    const damaged = (problem: string): LogDamagedError =>
      this.damaged(segment.name, at, `record ${frame.sequence} ${problem}`);
    const body = decodeChecked(logFrameBodyCodec, frame.body, damaged);
    const lastIndex = this.table.lastIndex;
    if (body.firstIndex > lastIndex + 1) throw damaged("leaves out entries");
    if (body.entries.length === 0 && body.firstIndex <= lastIndex) throw damaged("cuts off entries");
    if (body.hardState !== null && body.hardState.currentTerm < this.hardState.currentTerm) {
      throw damaged("goes back to an earlier term");
    }
    if (body.hardState !== null) this.hardState = body.hardState;
    if (body.entries.length === 0) return;
    if (body.firstIndex < this.table.firstIndex) this.restartAt(body.firstIndex - 1, body.prevTerm);
    if (!this.agrees(body.firstIndex - 1, body.prevTerm)) throw damaged("contradicts the entry before it");
    this.noteEntriesFrom(body.firstIndex);
    this.takeEntries(body, damaged);
    this.table.place(body.firstIndex, this.table.lastIndex, at);
  }

  private takeEntries(body: LogFrameBody, damaged: (problem: string) => LogDamagedError): void {
    this.terms.truncateFrom(body.firstIndex);
    this.table.truncateFrom(body.firstIndex);
    this.configurations = this.configurations.filter(({ index }) => index < body.firstIndex);
    for (const { term, kind, data } of body.entries) {
      if (term < this.terms.lastTerm) throw damaged("has decreasing terms");
      const index = this.table.lastIndex + 1;
      this.terms.append(index, term);
      this.table.append(data.length);
      // Copy a configuration entry's data, because the next segment overwrites the buffer.
      if (kind === EntryKind.CONFIGURATION) this.configurations.push({ index, data: data.slice() });
    }
  }

  /**
   * Throws if the log does not really end with this segment's last valid frame. A torn final frame is allowed, but an
   * intact frame after it, or a missing next segment, means damage.
   */
  private requireEndOfLog(last: Segment): void {
    if (last.header.isFollowed)
      throw this.damaged(segmentName(last.number + 1), 0, "this segment of the log is missing");
    const from = this.end.usedBytes;
    const later = findLaterFrame(this.bytes, last.header, from, this.nextSequence);
    if (later !== undefined) {
      const problem = `record ${this.nextSequence} is damaged: an intact later record follows at byte ${later}`;
      throw this.damaged(last.name, from, problem);
    }
    const mark = endMark(this.nextSequence, this.seed).subarray(0, last.capacityBytes - from);
    last.isReused = this.bytes.subarray(from, from + mark.length).equals(mark);
    if (!last.isReused)
      this.end = { ...this.end, tornBytes: tornBytesAt(this.bytes, from, this.nextSequence) };
  }

  /**
   * Marks the second-to-last segment as having a successor. The server may have been killed after writing the last
   * segment's first frame, but before the mark was durable. A mark that was read is therefore written again: like the
   * last frame, it may exist only in the kernel's memory.
   */
  private async markSecondLast(): Promise<void> {
    const before = this.segments[this.segments.length - 2];
    if (before === undefined) return;
    await this.disk.syncDirectory();
    await markFollowed(before);
  }

  /**
   * Makes the last frame durable. What was read may have been in the kernel's memory only: the process can have ended
   * during a write, or because the write's flush failed, after which the kernel calls pages clean that never reached
   * the disk. Only the last frame can be in that state, since each is written after the one before it was durable. So
   * the last frame is written again before anything is built on it.
   */
  private async confirmLastFrame(segment: Segment): Promise<void> {
    const { lastFrameAt, usedBytes } = this.end;
    await segment.file.write(lastFrameAt, this.bytes.subarray(lastFrameAt, usedBytes));
    // Also flush the zeros of an earlier recovery that was interrupted in `clearEnd`.
    await segment.file.sync();
  }

  /** Overwrites everything after the last frame with zeros, and writes blocks that are missing. */
  private async clearEnd(segment: Segment): Promise<void> {
    const { usedBytes } = this.end;
    // Use a descriptor without durable writes, so that all zeros share one sync.
    await using file = closing(await this.disk.open(segmentName(segment.header.segment)));
    await writeZeros(file, usedBytes, endBeforeZeros(this.bytes, usedBytes));
    segment.isReused = false;
    await writeZeros(file, Math.max(this.bytes.length, usedBytes), segment.capacityBytes);
    await file.sync();
  }

  /** Handles a segment that restarts the log, by dropping the entries of all older segments. */
  private beginAnew({ prevIndex, prevTerm, hardState }: SegmentHeader): void {
    this.hardState = hardState;
    this.noteEntriesFrom(prevIndex + 1);
    this.restartAt(prevIndex, prevTerm);
  }

  /** Resets the recovered log to an empty one that begins after `prevIndex`. */
  private restartAt(prevIndex: LogIndex, prevTerm: Term): void {
    this.terms = new TermTable(prevIndex, prevTerm);
    this.table = new EntryTable(prevIndex + 1);
    this.configurations = [];
  }

  private noteEntriesFrom(index: LogIndex): void {
    for (const segment of this.segments) segment.firstIndex = Math.min(segment.firstIndex, index);
  }

  private holds({ index, term }: LogPosition): boolean {
    const { firstIndex, lastIndex } = this.table;
    return index >= firstIndex - 1 && index <= lastIndex && this.terms.termAt(index) === term;
  }

  /** Whether the log has `term` at `index`. It is also true if `index` is too old for its term to be known. */
  private agrees(index: LogIndex, term: Term): boolean {
    return index < this.table.firstIndex - 1 || this.terms.termAt(index) === term;
  }

  private damaged(name: string, offset: number, problem: string): LogDamagedError {
    return new LogDamagedError(this.pathOf(name), offset, problem);
  }

  private pathOf(name: string): string {
    return `${this.disk.path}/${name}`;
  }
}
