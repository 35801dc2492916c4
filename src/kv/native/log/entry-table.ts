import type { LogIndex } from "../../../raft/types.ts";

const INITIAL_CAPACITY = 1024;

/** An in-memory table of each entry's data size and its frame's offset in the segment. Uses eight bytes per entry. */
export class EntryTable {
  private sizes = new Uint32Array(INITIAL_CAPACITY);
  private offsets = new Uint32Array(INITIAL_CAPACITY);
  /** The log index that corresponds to slot 0 of the arrays. */
  private base: LogIndex;
  private first: LogIndex;
  private end: LogIndex;

  constructor(firstIndex: LogIndex) {
    this.base = firstIndex;
    this.first = firstIndex;
    this.end = firstIndex;
  }

  get firstIndex(): LogIndex {
    return this.first;
  }

  get lastIndex(): LogIndex {
    return this.end - 1;
  }

  sizeAt(index: LogIndex): number {
    return this.sizes[index - this.base]!;
  }

  /** Returns the segment offset of the frame that holds an entry, or 0 if the entry has not been written yet. */
  frameOffsetAt(index: LogIndex): number {
    return this.offsets[index - this.base]!;
  }

  append(sizeBytes: number): void {
    const slot = this.end - this.base;
    if (slot === this.sizes.length) this.makeRoom();
    this.sizes[this.end - this.base] = sizeBytes;
    this.offsets[this.end - this.base] = 0;
    this.end += 1;
  }

  /** Stores the offset of the frame that holds entries `from` to `to`. Skips entries that were truncated meanwhile. */
  place(from: LogIndex, to: LogIndex, frameOffset: number): void {
    const last = Math.min(to, this.end - 1);
    if (last >= from) this.offsets.fill(frameOffset, from - this.base, last + 1 - this.base);
  }

  /** Forgets all entries; the next one is at `firstIndex`. */
  restart(firstIndex: LogIndex): void {
    this.base = firstIndex;
    this.first = firstIndex;
    this.end = firstIndex;
  }

  truncateFrom(index: LogIndex): void {
    this.end = index;
  }

  discardBefore(index: LogIndex): void {
    this.first = Math.min(Math.max(this.first, index), this.end);
  }

  /** Moves the slots in use to the front of the arrays, and doubles the arrays if they are more than half full. */
  private makeRoom(): void {
    const from = this.first - this.base;
    const count = this.end - this.first;
    const capacity = count * 2 > this.sizes.length ? this.sizes.length * 2 : this.sizes.length;
    const sizes = new Uint32Array(capacity);
    const offsets = new Uint32Array(capacity);
    sizes.set(this.sizes.subarray(from, from + count));
    offsets.set(this.offsets.subarray(from, from + count));
    this.sizes = sizes;
    this.offsets = offsets;
    this.base = this.first;
  }
}
