import { crc32 } from "node:zlib";
import { logFrameBodyCodec } from "../../../src/kv/gen/log.ts";
import {
  checksumSeed,
  decodeHeader,
  frameAt,
  HEADER_BYTES,
  segmentName,
  segmentNumber,
} from "../../../src/kv/native/log/format.ts";
import type { HardState, LogIndex, Term } from "../../../src/raft/index.ts";
import { decodeXdr } from "../../../src/xdr/index.ts";
import type { SimulatedDisk } from "../../support/simulated/disk.ts";

interface DurableEntry {
  readonly term: Term;
  readonly checksum: number;
  readonly segment: number;
}

const NOTHING: HardState = { currentTerm: 0, votedFor: 0, commitIndex: 0 };

/**
 * The log of a server as it would be found if the power failed now and nothing had arrived that was not synced. It is
 * read off the disk itself, frame by frame as they become durable, and so owes nothing to what the server says of it.
 */
export class DurableLog {
  private readonly disk: SimulatedDisk;
  private entries: (DurableEntry | undefined)[] = [];
  private state: HardState = NOTHING;
  private last: LogIndex = 0;
  /** The segment that is read, how far, and the number that its next frame must have. 0: there is none. */
  private segment = 0;
  private at = 0;
  private nextSequence = 0;
  private lastFrameAt = HEADER_BYTES;
  private isLastOfEntriesAlone = false;
  private seed = 0;
  private oldestSegment = 0;

  constructor(disk: SimulatedDisk) {
    this.disk = disk;
  }

  get hardState(): HardState {
    this.refresh();
    return this.state;
  }

  get lastIndex(): LogIndex {
    this.refresh();
    return this.last;
  }

  isOn(disk: SimulatedDisk): boolean {
    return disk === this.disk;
  }

  /** The number of the last frame that was seen there, whatever became of it since. */
  get seenThrough(): number {
    return this.nextSequence - 1;
  }

  /** The term of an entry; undefined: it is not on the disk. */
  termAt(index: LogIndex): Term | undefined {
    return this.entryAt(index)?.term;
  }

  /** CRC-32 of an entry's data. */
  checksumAt(index: LogIndex): number | undefined {
    return this.entryAt(index)?.checksum;
  }

  /**
   * The segments, and how many bytes at the beginning of each hold what can be told to be damaged. The last frame
   * cannot: it looks like one that was never finished.
   */
  get tellingBytes(): readonly { readonly name: string; readonly bytes: number }[] {
    const { segments } = this;
    return segments.map((name) => ({
      name,
      bytes: name === segments.at(-1) ? this.lastFrameAt : HEADER_BYTES + 64,
    }));
  }

  /** The names of the files, oldest first. */
  get segments(): readonly string[] {
    this.refresh();
    const count = this.segment - this.oldestSegment + 1;
    return Array.from({ length: count }, (_, i) => segmentName(this.oldestSegment + i));
  }

  /** The newest segment, and where its last frame ends. */
  get newest(): { readonly name: string; readonly usedBytes: number } {
    this.refresh();
    return { name: segmentName(this.segment), usedBytes: this.at };
  }

  /** Where the last frame lies, if without it no term and no vote would be forgotten. */
  get lastFrame(): { readonly name: string; readonly from: number; readonly to: number } | undefined {
    this.refresh();
    if (!this.isLastOfEntriesAlone) return undefined;
    return { name: segmentName(this.segment), from: this.lastFrameAt, to: this.at };
  }

  private entryAt(index: LogIndex): DurableEntry | undefined {
    this.refresh();
    const entry = index > this.last ? undefined : this.entries[index];
    return entry !== undefined && entry.segment >= this.oldestSegment ? entry : undefined;
  }

  private refresh(): void {
    const files = this.disk.durableFiles;
    // Removed before all of it was read here: what follows says how it ended.
    if (!files.has(segmentName(this.segment))) this.segment = 0;
    if (this.segment === 0 && !this.findFirstSegment()) return;
    do this.readFrames(files.get(segmentName(this.segment))?.durableContent);
    while (this.beginSegment(this.segment + 1));
    while (this.oldestSegment < this.segment && !files.has(segmentName(this.oldestSegment)))
      this.oldestSegment += 1;
  }

  private findFirstSegment(): boolean {
    const numbers = [...this.disk.durableFiles.keys()]
      .map(segmentNumber)
      .filter((number) => number !== undefined);
    if (numbers.length === 0) return false;
    this.oldestSegment = Math.min(...numbers);
    return this.beginSegment(this.oldestSegment);
  }

  /** Returns false when there is no such segment yet. */
  private beginSegment(number: number): boolean {
    const content = this.disk.durableFiles.get(segmentName(number))?.durableContent;
    if (content === undefined) return false;
    const header = decodeHeader(content, segmentName(number), number);
    const isFirst = this.segment === 0;
    if (!isFirst && header.sequence !== this.nextSequence) return false;
    if (isFirst || header.beginsAnew) {
      this.entries = [];
      this.last = header.prevIndex;
      this.state = header.hardState;
    }
    this.segment = number;
    this.at = HEADER_BYTES;
    this.lastFrameAt = HEADER_BYTES;
    this.isLastOfEntriesAlone = false;
    this.nextSequence = header.sequence;
    this.seed = checksumSeed(header.logId);
    return true;
  }

  private readFrames(content: Buffer | undefined): void {
    if (content === undefined) return;
    for (;;) {
      const frame = frameAt(content, this.at, this.seed);
      if (frame === undefined || frame.sequence !== this.nextSequence) return;
      const { hardState, firstIndex, entries } = decodeXdr(logFrameBodyCodec, frame.body);
      const before = this.state;
      if (hardState !== null) this.state = hardState;
      const { currentTerm, votedFor } = this.state;
      this.isLastOfEntriesAlone =
        entries.length > 0 && currentTerm === before.currentTerm && votedFor === before.votedFor;
      entries.forEach(({ term, data }, i) => {
        this.entries[firstIndex + i] = { term, checksum: crc32(data), segment: this.segment };
      });
      if (entries.length > 0) this.last = firstIndex + entries.length - 1;
      this.lastFrameAt = this.at;
      this.at = frame.end;
      this.nextSequence += 1;
    }
  }
}
