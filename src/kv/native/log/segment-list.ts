import type { LogIndex } from "../../../raft/types.ts";
import type { DiskFile } from "../../platform/ports.ts";
import { encodeHeader, type SegmentHeader, segmentName } from "./format.ts";

/** One file of the log. */
export interface Segment {
  readonly number: number;
  /** The current file name. `file` may still carry the temporary name under which it was preallocated. */
  readonly name: string;
  /** It is from `Disk.openDurable`, so its writes need no sync. */
  readonly file: DiskFile;
  readonly header: SegmentHeader;
  readonly capacityBytes: number;
  /** Where the next frame goes. */
  usedBytes: number;
  /** Whether the rest of the file holds the frames of an earlier segment instead of zeros. */
  isReused: boolean;
  /** The entries at and after this index, up to where the next segment begins, are in this one. */
  firstIndex: LogIndex;
  /** Reads under way; the file is closed only when they are done. */
  readonly reads: Set<Promise<unknown>>;
}

export function newSegment(
  file: DiskFile,
  header: SegmentHeader,
  usedBytes: number,
  isReused: boolean = false,
): Segment {
  const { segment: number, fileBytes: capacityBytes, prevIndex } = header;
  const name = segmentName(number);
  return {
    number,
    name,
    file,
    header,
    capacityBytes,
    usedBytes,
    isReused,
    firstIndex: prevIndex + 1,
    reads: new Set(),
  };
}

/**
 * Marks a segment as having a durable successor, whose loss would otherwise go unnoticed.
 * @param carryOut  runs the write, for example with retries. By default it is run once.
 */
export async function markFollowed(
  { file, header }: Segment,
  carryOut: (write: () => Promise<void>) => Promise<void> = (write) => write(),
): Promise<void> {
  await carryOut(() => file.write(0, encodeHeader({ ...header, isFollowed: true })));
}

/** Closes the file, after the reads that are under way. */
export async function closeSegment(segment: Segment): Promise<void> {
  await Promise.allSettled(segment.reads);
  await segment.file.close();
}

/** All segments, oldest first, and which of them holds which entry. There is always at least one. */
export class SegmentList {
  private readonly segments: Segment[];

  constructor(segments: Segment[]) {
    this.segments = segments;
  }

  /** The segment to which frames are appended. */
  get current(): Segment {
    return this.segments[this.segments.length - 1]!;
  }

  get oldest(): Segment {
    return this.segments[0]!;
  }

  get count(): number {
    return this.segments.length;
  }

  get sizeBytes(): number {
    return this.segments.reduce((sum, segment) => sum + segment.capacityBytes, 0);
  }

  all(): readonly Segment[] {
    return this.segments;
  }

  add(segment: Segment): void {
    this.segments.push(segment);
  }

  /** Records that entries from `index` on are in the current segment, superseding any in older segments. */
  noteEntriesFrom(index: LogIndex): void {
    for (let at = this.segments.length - 1; at >= 0; at--) {
      const segment = this.segments[at]!;
      if (segment.firstIndex <= index) return;
      segment.firstIndex = index;
    }
  }

  /**
   * The last entry before the newest segments that fit `limitBytes`, which always include the current one.
   */
  lastIndexBeyond(limitBytes: number): LogIndex {
    let bytes = this.current.capacityBytes;
    let at = this.segments.length - 1;
    while (at > 0 && bytes + this.segments[at - 1]!.capacityBytes <= limitBytes) {
      at -= 1;
      bytes += this.segments[at]!.capacityBytes;
    }
    return this.segments[at]!.firstIndex - 1;
  }

  /** The segment that holds `index`. */
  find(index: LogIndex): Segment {
    let at = this.segments.length - 1;
    while (at > 0 && this.segments[at]!.firstIndex > index) at -= 1;
    return this.segments[at]!;
  }

  /** True when the oldest segment holds no entry after `index` and is not the only one. */
  canDiscardOldest(index: LogIndex): boolean {
    const second = this.segments[1];
    return second !== undefined && second.firstIndex <= index + 1;
  }

  takeOldest(): Segment {
    return this.segments.shift()!;
  }
}
