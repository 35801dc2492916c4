import { EntryRun } from "../../../raft/entry-run.ts";
import type { LogIndex } from "../../../raft/types.ts";

const COMPACT_AFTER = 64;
/**
 * The maximum number of runs. Besides its data, a run keeps several objects and the message that brought it. A limit in
 * bytes alone would let lone small writes take many times that limit.
 */
export const TAIL_RUNS_MAX = 16_384;

/**
 * The newest entries, kept in memory: everything not yet durable, and beyond that as much as the limit
 * allows.
 */
export class EntryTail {
  /** The cached runs of entries. Runs before `head` are evicted, and the run at `head` may begin before `first`. */
  private runs: EntryRun[] = [];
  private head = 0;
  private first: LogIndex;
  private bytes = 0;
  private readonly limitBytes: number;

  constructor(firstIndex: LogIndex, limitBytes: number) {
    this.first = firstIndex;
    this.limitBytes = limitBytes;
  }

  /** The oldest entry in memory; one past the last entry when there is none. */
  get firstIndex(): LogIndex {
    return this.first;
  }

  /** Bytes of entry data in memory. */
  get sizeBytes(): number {
    return this.bytes;
  }

  /** Appends a run of entries, which must not be empty. */
  push(run: EntryRun): void {
    this.runs.push(run);
    this.bytes += run.dataBytes;
  }

  /** Forgets all entries; the next one is at `firstIndex`. */
  restart(firstIndex: LogIndex): void {
    this.runs = [];
    this.head = 0;
    this.first = firstIndex;
    this.bytes = 0;
  }

  truncateFrom(index: LogIndex): void {
    if (index <= this.first) {
      this.restart(index);
      return;
    }
    while (this.runs.length > this.head && this.runs.at(-1)!.lastIndex >= index) {
      const run = this.runs.pop()!;
      this.bytes -= run.slice(index).dataBytes;
      if (run.firstIndex < index) this.runs.push(run.slice(run.firstIndex, index - 1));
    }
  }

  /** Evicts the oldest entries while a limit is exceeded, but none after `durableIndex`. */
  evict(durableIndex: LogIndex): void {
    while (this.isOverLimit && this.first <= durableIndex) this.dropFirst();
    this.compact();
  }

  discardBefore(index: LogIndex): void {
    while (this.first < index && this.head < this.runs.length) this.dropFirst();
    this.first = Math.max(this.first, index);
    this.compact();
  }

  /**
   * Entries `from` to `to`, both included, as many as fit `limitBytes`, at least one.
   * All of them must be in memory.
   */
  slice(from: LogIndex, to: LogIndex, limitBytes: number): EntryRun[] {
    const slices: EntryRun[] = [];
    let bytes = 0;
    for (let at = this.placeOf(from), next = from; next <= to; at++) {
      const run = this.runs[at]!;
      const begin = next;
      const last = Math.min(to, run.lastIndex);
      for (; next <= last; next++) {
        bytes += run.sizeAt(next);
        if (bytes > limitBytes && next > from) break;
      }
      if (next > begin) slices.push(run.slice(begin, next - 1));
      if (next <= last) break;
    }
    return slices;
  }

  private get isOverLimit(): boolean {
    return this.bytes > this.limitBytes || this.runs.length - this.head > TAIL_RUNS_MAX;
  }

  /** Returns the position in `runs` of the run that holds entry `index`. */
  private placeOf(index: LogIndex): number {
    let low = this.head;
    let high = this.runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.runs[middle]!.firstIndex <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  private dropFirst(): void {
    const run = this.runs[this.head]!;
    this.bytes -= run.sizeAt(this.first);
    this.first += 1;
    if (this.first > run.lastIndex) this.runs[this.head++] = EntryRun.NONE;
  }

  private compact(): void {
    if (this.head > COMPACT_AFTER && this.head * 2 > this.runs.length) {
      this.runs.splice(0, this.head);
      this.head = 0;
    }
  }
}
