import { invariant } from "./invariant.ts";
import type { Entry, EntryKind, LogIndex, Term } from "./types.ts";

const KIND_AT = 8;
const SIZE_AT = 12;
/** The size of an encoded entry's header: its term, kind and data length. */
export const ENTRY_FIXED_BYTES = 16;
const TWO_32 = 0x1_0000_0000;

/** Returns memory of the given size, with any content. */
export type Allocate = (bytes: number) => Uint8Array;

const allocateNew: Allocate = (bytes) => new Uint8Array(bytes);

/**
 * Consecutive entries in their XDR form, which is the same in a message (`raft_entry`) and on the disk
 * (`log_entry`). So a leader encodes them once, and from there on they are copied as a whole. Neither a run
 * nor its bytes ever change, except that the owner of an `Allocate` decides how long its memory stays valid.
 */
export class EntryRun implements Iterable<Entry> {
  static readonly NONE: EntryRun = new EntryRun(1, new Uint8Array(0), [0]);

  readonly firstIndex: LogIndex;
  /** How many entries there are. */
  readonly length: number;
  /** The buffer that contains the encoded entries. It may have other data before and after them. */
  readonly bytes: Uint8Array;
  /** A view of `bytes`, which slices share. Each server reads an entry's header several times. */
  private readonly numbers: DataView;
  private readonly starts: readonly number[];
  /** The log index of the entry at offset `starts[0]`. Slices share the `starts` array. */
  private readonly base: LogIndex;

  /** @param starts  where in `bytes` each well-formed entry from `base` on begins, and where the last ends */
  constructor(
    base: LogIndex,
    bytes: Uint8Array,
    starts: readonly number[],
    numbers: DataView = numbersOf(bytes),
    firstIndex: LogIndex = base,
    lastIndex: LogIndex = base + starts.length - 2,
  ) {
    this.firstIndex = firstIndex;
    this.length = lastIndex - firstIndex + 1;
    this.bytes = bytes;
    this.numbers = numbers;
    this.starts = starts;
    this.base = base;
  }

  /** @throws RangeError when the indexes have a gap */
  static of(entries: readonly Entry[]): EntryRun {
    const firstIndex = entries[0]?.index ?? 1;
    const bytes = new Uint8Array(entries.reduce((sum, { data }) => sum + encodedSize(data), 0));
    const numbers = numbersOf(bytes);
    const starts = [0];
    for (const [at, { index, term, kind, data }] of entries.entries()) {
      if (index !== firstIndex + at)
        throw new RangeError(`entry ${index} found where ${firstIndex + at} was expected`);
      starts.push(writeEntry(bytes, numbers, starts[at]!, term, kind, data));
    }
    return new EntryRun(firstIndex, bytes, starts);
  }

  /** Concatenates consecutive runs. Their bytes are copied unless they are already adjacent in one buffer. */
  static join(runs: readonly EntryRun[], allocate: Allocate = allocateNew): EntryRun {
    const [first = EntryRun.NONE] = runs;
    if (runs.length <= 1) return first;
    const isInPlace = runs.every(
      (run, at) => at === 0 || (run.bytes === first.bytes && run.start === runs[at - 1]!.end),
    );
    const bytes = isInPlace ? first.bytes : allocate(runs.reduce((sum, run) => sum + run.end - run.start, 0));
    const starts = [isInPlace ? first.start : 0];
    for (const run of runs) {
      invariant(run.firstIndex === first.firstIndex + starts.length - 1, "runs of entries have a gap");
      const shift = starts[starts.length - 1]! - run.start;
      if (!isInPlace) bytes.set(run.encoded, run.start + shift);
      for (let index = run.firstIndex; index <= run.lastIndex; index++)
        starts.push(run.startOf(index + 1) + shift);
    }
    return new EntryRun(first.firstIndex, bytes, starts, isInPlace ? first.numbers : numbersOf(bytes));
  }

  get lastIndex(): LogIndex {
    return this.firstIndex + this.length - 1;
  }

  /** The XDR form of the entries, without their count, as a view. */
  get encoded(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  /** The total size of the entries' data, without headers and padding. */
  get dataBytes(): number {
    let bytes = 0;
    for (let index = this.firstIndex; index <= this.lastIndex; index++) bytes += this.sizeAt(index);
    return bytes;
  }

  /** Returns an entry's offset in `bytes`, or the end of the run for `lastIndex + 1`. */
  startOf(index: LogIndex): number {
    return this.starts[index - this.base]!;
  }

  termAt(index: LogIndex): Term {
    const at = this.startOf(index);
    const high = this.numbers.getInt32(at);
    const low = this.numbers.getUint32(at + 4);
    return high === 0 ? low : high * TWO_32 + low;
  }

  kindAt(index: LogIndex): EntryKind {
    return this.numbers.getInt32(this.startOf(index) + KIND_AT) as EntryKind;
  }

  /** Bytes of data in an entry. They begin `ENTRY_FIXED_BYTES` after its start. */
  sizeAt(index: LogIndex): number {
    return this.numbers.getInt32(this.startOf(index) + SIZE_AT);
  }

  /** Returns an entry's data, without copying it. */
  dataAt(index: LogIndex): Uint8Array {
    const at = this.startOf(index) + ENTRY_FIXED_BYTES;
    return this.bytes.subarray(at, at + this.sizeAt(index));
  }

  entryAt(index: LogIndex): Entry {
    return { index, term: this.termAt(index), kind: this.kindAt(index), data: this.dataAt(index) };
  }

  /** Returns the entries `from` to `to` inclusive, without copying them. */
  slice(from: LogIndex, to: LogIndex = this.lastIndex): EntryRun {
    if (from <= this.firstIndex && to >= this.lastIndex) return this;
    const first = Math.max(from, this.firstIndex);
    const last = Math.min(to, this.lastIndex);
    if (last < first) return EntryRun.NONE;
    return new EntryRun(this.base, this.bytes, this.starts, this.numbers, first, last);
  }

  *[Symbol.iterator](): Iterator<Entry> {
    for (let index = this.firstIndex; index <= this.lastIndex; index++) yield this.entryAt(index);
  }

  private get start(): number {
    return this.startOf(this.firstIndex);
  }

  private get end(): number {
    return this.startOf(this.firstIndex + this.length);
  }
}

/**
 * The size limit of a shared encoding buffer. A larger buffer would be in use long enough to survive young-generation
 * garbage collections, and would then stay until a full collection.
 */
const SLAB_BYTES_MAX = 1 << 18;

/** Encodes new entries. Consecutive batches are adjacent in one buffer, so that `EntryRun.join` seldom has to copy. */
export class EntryEncoder {
  private slab = new Uint8Array(0);
  private numbers = numbersOf(this.slab);
  private used = 0;

  encode(firstIndex: LogIndex, term: Term, kind: EntryKind, payloads: readonly Uint8Array[]): EntryRun {
    let needed = 0;
    for (const data of payloads) needed += encodedSize(data);
    if (this.used + needed > this.slab.length) {
      this.slab = new Uint8Array(Math.max(needed, Math.min(SLAB_BYTES_MAX, 2 * this.slab.length)));
      this.numbers = numbersOf(this.slab);
      this.used = 0;
    }
    const starts = [this.used];
    for (const data of payloads) {
      this.used = writeEntry(this.slab, this.numbers, this.used, term, kind, data);
      starts.push(this.used);
    }
    return new EntryRun(firstIndex, this.slab, starts, this.numbers);
  }
}

/** Returns the size of an entry with this data in its XDR form. */
export function encodedSize(data: Uint8Array): number {
  return ENTRY_FIXED_BYTES + ((data.length + 3) & ~3);
}

/** Encodes an entry at offset `at`, and returns its end. The buffer must be zeroed, because padding is not written. */
function writeEntry(
  bytes: Uint8Array,
  numbers: DataView,
  at: number,
  term: Term,
  kind: EntryKind,
  data: Uint8Array,
): number {
  numbers.setUint32(at, Math.floor(term / TWO_32));
  numbers.setUint32(at + 4, term);
  numbers.setUint32(at + KIND_AT, kind);
  numbers.setUint32(at + SIZE_AT, data.length);
  bytes.set(data, at + ENTRY_FIXED_BYTES);
  return at + encodedSize(data);
}

function numbersOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
