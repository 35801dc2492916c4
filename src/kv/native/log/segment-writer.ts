import type { HardState } from "../../../raft/types.ts";
import { violated } from "../../platform/invariant.ts";
import type { Disk } from "../../platform/ports.ts";
import { encodeHeader, HEADER_BYTES, type SegmentHeader, segmentName } from "./format.ts";
import type { RecordBuilder } from "./record-builder.ts";
import { markFollowed, newSegment, type SegmentList } from "./segment-list.ts";
import { SPARE_NAME, type SpareSegment } from "./spare-segment.ts";

/** Puts records at the end of the log, each durable before the call returns. One at a time. */
export class SegmentWriter {
  private readonly disk: Disk;
  private readonly segments: SegmentList;
  private readonly spare: SpareSegment;
  private readonly logId: number;

  constructor(disk: Disk, segments: SegmentList, spare: SpareSegment, logId: number) {
    this.disk = disk;
    this.segments = segments;
    this.spare = spare;
    this.logId = logId;
  }

  /** Room after the last record of the current segment. */
  get freeBytes(): number {
    const { capacityBytes, usedBytes } = this.segments.current;
    return capacityBytes - usedBytes;
  }

  /**
   * Waits until there is room for the record, which may grow meanwhile.
   * @returns false when there will be none, since the spare was closed
   */
  async roomFor(record: RecordBuilder): Promise<boolean> {
    return this.fits(record, record.sizeBytes) || (await this.spare.ready());
  }

  /**
   * Writes one record, for which there must be room; it is durable when the promise resolves.
   *
   * @param hardState  the state before the record
   * @returns where the record begins in what is now the current segment
   */
  async write(bytes: Uint8Array, record: RecordBuilder, hardState: HardState): Promise<number> {
    return this.fits(record, bytes.length)
      ? this.append(bytes, record)
      : this.beginSegment(bytes, record, hardState);
  }

  private fits(record: RecordBuilder, sizeBytes: number): boolean {
    return !record.beginsAnew && sizeBytes <= this.freeBytes;
  }

  private async append(bytes: Uint8Array, record: RecordBuilder): Promise<number> {
    const segment = this.segments.current;
    const at = segment.usedBytes;
    await this.spare.writeWhenPossible(() => segment.file.write(at, bytes));
    await segment.file.sync();
    segment.usedBytes = at + bytes.length;
    if (!record.isWithoutEntries) this.segments.noteEntriesFrom(record.firstIndex);
    return at;
  }

  /**
   * Begins a new segment with the record. Header and record are durable before the file gets its name: a
   * segment that is found under its name is whole.
   */
  private async beginSegment(
    bytes: Uint8Array,
    record: RecordBuilder,
    hardState: HardState,
  ): Promise<number> {
    const { capacityBytes } = this.spare;
    if (HEADER_BYTES + bytes.length > capacityBytes)
      violated("a log record fits into one segment", { recordBytes: bytes.length, capacityBytes });
    const file = this.spare.take();
    const number = this.segments.current.number + 1;
    const header: SegmentHeader = {
      logId: this.logId,
      segment: number,
      sequence: record.sequence,
      prevIndex: record.firstIndex - 1,
      prevTerm: record.prevTerm,
      hardState,
      beginsAnew: record.beginsAnew,
      fileBytes: capacityBytes,
      isFollowed: false,
    };
    await this.spare.writeWhenPossible(() => file.write(0, encodeHeader(header)));
    await this.spare.writeWhenPossible(() => file.write(HEADER_BYTES, bytes));
    await file.sync();
    await this.spare.writeWhenPossible(() => this.disk.rename(SPARE_NAME, segmentName(number)));
    await this.disk.syncDirectory();
    await markFollowed(this.segments.current, (write) => this.spare.writeWhenPossible(write));
    if (record.beginsAnew) this.segments.noteEntriesFrom(record.firstIndex);
    this.segments.add(newSegment(file, header, HEADER_BYTES + bytes.length));
    this.spare.prepare();
    return HEADER_BYTES;
  }
}
