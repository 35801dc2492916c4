import type { EntryRun } from "./entry-run.ts";
import { invariant } from "./invariant.ts";
import type { LogIndex, Term } from "./types.ts";

/** Consecutive entries of one term. */
interface TermStart {
  readonly term: Term;
  readonly firstIndex: LogIndex;
}

/** How many slots of discarded entries `sizes` may keep before it is worth copying the array to free them. */
const DISCARD_SLACK = 4096;

/**
 * What the core knows of the log: of each entry its term and its size, never its data.
 *
 * Terms never decrease along a log, so only their starts are kept; a log of millions of entries has a handful.
 */
export class LogPositions {
  private readonly starts: TermStart[] = [];
  /** sizes[i] is the data size of entry sizesBase + i. */
  private sizes: number[] = [];
  private sizesBase: LogIndex;
  private first: LogIndex;

  /**
   * An empty log that begins after `prevIndex`.
   * @param prevTerm  term of the (discarded) entry at `prevIndex`; 0 for a log that begins at 1
   */
  constructor(prevIndex: LogIndex = 0, prevTerm: Term = 0) {
    this.first = prevIndex + 1;
    this.sizesBase = this.first;
    this.starts.push({ term: prevTerm, firstIndex: prevIndex });
  }

  get firstIndex(): LogIndex {
    return this.first;
  }

  get lastIndex(): LogIndex {
    return this.sizesBase + this.sizes.length - 1;
  }

  get lastTerm(): Term {
    return this.starts[this.starts.length - 1]!.term;
  }

  /** Term of the entry at `index`, from `firstIndex − 1` to `lastIndex`; undefined outside. */
  termAt(index: LogIndex): Term | undefined {
    if (index > this.lastIndex || index < this.first - 1) return undefined;
    return this.starts[this.startOf(index)]!.term;
  }

  /** Whether the entry at `index` has this term. */
  matches(index: LogIndex, term: Term): boolean {
    return this.termAt(index) === term;
  }

  /**
   * True when a log that ends with (lastIndex, lastTerm) is at least as up to date as this one: term first,
   * then length (§5.4.1).
   */
  isCoveredBy(lastIndex: LogIndex, lastTerm: Term): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /**
   * The last index at or before `index` whose term is at most `term`; `firstIndex − 1` when there is none.
   */
  lastIndexOfTermAtMost(index: LogIndex, term: Term): LogIndex {
    const start = Math.min(index, this.lastIndex);
    let at = this.startOf(start);
    if (this.starts[at]!.term <= term) return start;
    while (at > 0 && this.starts[at]!.term > term) at -= 1;
    return this.starts[at]!.term <= term ? this.starts[at + 1]!.firstIndex - 1 : this.first - 1;
  }

  /** Adds one entry at the end. */
  append(term: Term, sizeBytes: number): void {
    const last = this.starts[this.starts.length - 1]!;
    if (term !== last.term) {
      invariant(term > last.term, `an entry of term ${term} follows one of term ${last.term}`);
      this.starts.push({ term, firstIndex: this.lastIndex + 1 });
    }
    this.sizes.push(sizeBytes);
  }

  appendAll(entries: EntryRun): void {
    for (let index = entries.firstIndex; index <= entries.lastIndex; index++)
      this.append(entries.termAt(index), entries.sizeAt(index));
  }

  /** Truncates the log: removes `index` and all after it. */
  truncateFrom(index: LogIndex): void {
    invariant(
      index >= this.first,
      `cannot truncate the log at ${index}, before its first entry ${this.first}`,
    );
    this.sizes.length = index - this.sizesBase;
    while (this.starts[this.starts.length - 1]!.firstIndex >= index) this.starts.pop();
  }

  /** Forgets all entries: the log is empty, and begins after this position. */
  restart(prevIndex: LogIndex, prevTerm: Term): void {
    this.first = prevIndex + 1;
    this.sizes = [];
    this.sizesBase = this.first;
    this.starts.splice(0, this.starts.length, { term: prevTerm, firstIndex: prevIndex });
  }

  /** Forgets the entries up to `index`; the term at `index` stays known. */
  discardThrough(index: LogIndex): void {
    if (index < this.first) return;
    invariant(
      index <= this.lastIndex,
      `cannot discard up to ${index}, past the last entry ${this.lastIndex}`,
    );
    const at = this.startOf(index);
    this.starts.splice(0, at + 1, { term: this.starts[at]!.term, firstIndex: index });
    this.first = index + 1;
    const unused = this.first - this.sizesBase;
    if (unused > DISCARD_SLACK && unused * 2 > this.sizes.length) {
      this.sizes = this.sizes.slice(unused);
      this.sizesBase = this.first;
    }
  }

  /** The last index of a message that starts at `from` and stays within both limits; at least `from`. */
  lastIndexWithin(from: LogIndex, bytesLimit: number, entriesLimit: number): LogIndex {
    const end = Math.min(this.lastIndex, from + entriesLimit - 1);
    let bytes = this.sizeAt(from);
    let last = from;
    while (last < end) {
      bytes += this.sizeAt(last + 1);
      if (bytes > bytesLimit) break;
      last += 1;
    }
    return last;
  }

  /** Bytes of entry data from `from` to `to`, both included. */
  bytesBetween(from: LogIndex, to: LogIndex): number {
    let bytes = 0;
    for (let index = from; index <= to; index++) bytes += this.sizeAt(index);
    return bytes;
  }

  private sizeAt(index: LogIndex): number {
    return this.sizes[index - this.sizesBase]!;
  }

  /** The position in `starts` of the term at `index`, searched from the end, where nearly all look-ups fall. */
  private startOf(index: LogIndex): number {
    let at = this.starts.length - 1;
    while (at > 0 && this.starts[at]!.firstIndex > index) at -= 1;
    return at;
  }
}
