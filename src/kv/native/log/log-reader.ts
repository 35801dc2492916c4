import { type Allocate, EntryRun, encodedSize } from "../../../raft/entry-run.ts";
import type { LogIndex, Term } from "../../../raft/types.ts";
import { logFrameBodyCodec } from "../../gen/log.ts";
import type { Disk } from "../../platform/ports.ts";
import type { EntryTable } from "./entry-table.ts";
import { LogDamagedError } from "./errors.ts";
import { asBuffer, decodeChecked, ENTRIES_AT, frameAt } from "./format.ts";
import type { Segment, SegmentList } from "./segment-list.ts";
import type { TermTable } from "./term-table.ts";

/** Entries `from` to `to`, which one frame holds. */
interface FramePart {
  readonly offset: number;
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly firstTerm: Term;
}

/** Reads durable entries back from the segments and checks them. */
export class LogReader {
  private readonly disk: Disk;
  private readonly segments: SegmentList;
  private readonly table: EntryTable;
  private readonly terms: TermTable;
  private readonly seed: number;

  constructor(disk: Disk, segments: SegmentList, table: EntryTable, terms: TermTable, seed: number) {
    this.disk = disk;
    this.segments = segments;
    this.table = table;
    this.terms = terms;
    this.seed = seed;
  }

  /**
   * Reads entries `from` to `to`. Stops at the end of the segment or at `limitBytes`, but reads at least one entry.
   * @throws LogDamagedError if a frame fails its checksum, or is not the frame that was written there
   */
  async read(from: LogIndex, to: LogIndex, limitBytes: number, allocate?: Allocate): Promise<EntryRun> {
    const segment = this.segments.find(from);
    const last = this.lastWithin(segment, from, to, limitBytes);
    const parts = this.partsOf(from, last);
    const start = parts[0]!.offset;
    const bytes = await this.readBytes(segment, start, this.endOfFrameWith(segment, last), allocate);
    const starts = [0];
    for (const part of parts) this.gatherPart(segment, bytes, part.offset - start, part, starts);
    return new EntryRun(from, new Uint8Array(bytes.buffer, bytes.byteOffset, starts.at(-1)), starts);
  }

  private lastWithin(segment: Segment, from: LogIndex, to: LogIndex, limitBytes: number): LogIndex {
    let last = from;
    let bytes = this.table.sizeAt(from);
    while (last < to && this.segments.find(last + 1) === segment) {
      bytes += this.table.sizeAt(last + 1);
      if (bytes > limitBytes) break;
      last += 1;
    }
    return last;
  }

  private partsOf(from: LogIndex, to: LogIndex): FramePart[] {
    const parts: FramePart[] = [];
    let start = from;
    for (let index = from; index <= to; index++) {
      const offset = this.table.frameOffsetAt(index);
      if (index < to && this.table.frameOffsetAt(index + 1) === offset) continue;
      parts.push({ offset, from: start, to: index, firstTerm: this.terms.termAt(start) });
      start = index + 1;
    }
    return parts;
  }

  /** A position at or after the end of the frame that holds `index`. */
  private endOfFrameWith(segment: Segment, index: LogIndex): number {
    const offset = this.table.frameOffsetAt(index);
    for (let next = index + 1; next <= this.table.lastIndex; next++) {
      if (this.segments.find(next) !== segment) break;
      const nextOffset = this.table.frameOffsetAt(next);
      if (nextOffset > offset) return nextOffset;
    }
    return segment.usedBytes;
  }

  private async readBytes(segment: Segment, from: number, to: number, allocate?: Allocate): Promise<Buffer> {
    const read = segment.file.read(from, to - from, allocate?.(to - from));
    segment.reads.add(read);
    try {
      return asBuffer(await read);
    } finally {
      segment.reads.delete(read);
    }
  }

  /**
   * Checks the frame at `at`, and moves the part's entries towards the start of `bytes`, behind those of the earlier parts.
   * @param starts  where the entries of the earlier parts begin and end. This part's entries are added.
   */
  private gatherPart(segment: Segment, bytes: Buffer, at: number, part: FramePart, starts: number[]): void {
    const damaged = (problem: string): LogDamagedError =>
      new LogDamagedError(`${this.disk.path}/${segment.name}`, part.offset, problem);
    const frame = frameAt(bytes, at, this.seed);
    if (frame === undefined) {
      throw damaged(`the record with entry ${part.from} was intact earlier, but now fails its checksum`);
    }
    const body = decodeChecked(logFrameBodyCodec, frame.body, damaged);
    const first = part.from - body.firstIndex;
    if (body.entries[first]?.term !== part.firstTerm || part.to - body.firstIndex >= body.entries.length) {
      throw damaged(`found a different record where entry ${part.from} was expected`);
    }
    let source = at + ENTRIES_AT;
    for (const { data } of body.entries.slice(0, first)) source += encodedSize(data);
    const target = starts.at(-1)!;
    let partBytes = 0;
    for (const { data } of body.entries.slice(first, part.to - body.firstIndex + 1)) {
      partBytes += encodedSize(data);
      starts.push(target + partBytes);
    }
    bytes.copyWithin(target, source, source + partBytes);
  }
}
