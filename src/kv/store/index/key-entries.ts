import type { Arena } from "./arena.ts";
import { type HashKey, keyHash } from "./key-hash.ts";
import { headOf } from "./key-head.ts";
import { chunkOf, UNIT_BYTES, unitOf } from "./ref.ts";

/*
 * The layout of an entry: the key's last change (53 bits) and the number of later changes in the same
 * transaction (10 bits); its create revision and its version, as doubles; the chain of its earlier changes;
 * the length of the key (13 bits) and of its record (in units of four bytes); then the key itself.
 */
const FIXED_UNITS = 4;
const CHAIN_WORD = 6;
const LENGTHS_WORD = 7;
const KEY_LENGTH_BITS = 13;
const KEY_LENGTH_MASK = (1 << KEY_LENGTH_BITS) - 1;
const TWO_32 = 0x1_0000_0000;
/** The bits of a 53-bit number that go into the upper word. */
const HIGH_BITS = 21;
const HIGH_MASK = (1 << HIGH_BITS) - 1;

/** Beyond this many equal bytes, going out of JavaScript to compare the rest is quicker. */
const LOOPED_BYTES = 96;

/** What is known of the latest change of a key. */
export interface KeyState {
  /** Of the record, see `Change`. */
  readonly modRevision: number;
  /** How many changes of the same transaction follow this one. Clients see the revision of the last. */
  readonly behind: number;
  readonly createRevision: number;
  /** 0: the key was deleted. */
  readonly keyVersion: number;
  /** The size of its record on disk. */
  readonly recordBytes: number;
}

/** Every key that has existed, with its latest change, stored outside V8's heap. */
export class KeyEntries {
  readonly arena: Arena;

  constructor(arena: Arena) {
    this.arena = arena;
  }

  add(key: Uint8Array, state: KeyState): number {
    const place = this.arena.allocate(FIXED_UNITS + Math.ceil(key.length / UNIT_BYTES));
    const words = this.arena.words[chunkOf(place)]!;
    const at = unitOf(place);
    words[at * 2 + CHAIN_WORD] = 0;
    words[at * 2 + LENGTHS_WORD] = key.length;
    this.arena.bytes[chunkOf(place)]!.set(key, (at + FIXED_UNITS) * UNIT_BYTES);
    this.change(place, state);
    return place;
  }

  change(place: number, { modRevision, behind, createRevision, keyVersion, recordBytes }: KeyState): void {
    const numbers = this.arena.numbers[chunkOf(place)]!;
    const words = this.arena.words[chunkOf(place)]!;
    const at = unitOf(place);
    words[at * 2] = modRevision;
    words[at * 2 + 1] = Math.floor(modRevision / TWO_32) + (behind << HIGH_BITS);
    numbers[at + 1] = createRevision;
    numbers[at + 2] = keyVersion;
    const lengths = at * 2 + LENGTHS_WORD;
    words[lengths] = (words[lengths]! & KEY_LENGTH_MASK) | ((recordBytes >>> 2) << KEY_LENGTH_BITS);
  }

  /** Of its last record. */
  modRevision(place: number): number {
    const words = this.arena.words[chunkOf(place)]!;
    const at = unitOf(place) * 2;
    return (words[at + 1]! & HIGH_MASK) * TWO_32 + words[at]!;
  }

  /** The revision that clients see. */
  shownRevision(place: number): number {
    return (
      this.modRevision(place) + (this.arena.words[chunkOf(place)]![unitOf(place) * 2 + 1]! >>> HIGH_BITS)
    );
  }

  createRevision(place: number): number {
    return this.arena.numbers[chunkOf(place)]![unitOf(place) + 1]!;
  }

  /** 0: the key was deleted. */
  keyVersion(place: number): number {
    return this.arena.numbers[chunkOf(place)]![unitOf(place) + 2]!;
  }

  recordBytes(place: number): number {
    return (this.lengths(place) >>> KEY_LENGTH_BITS) << 2;
  }

  /** Of the earlier changes, see `ChangeChains`. */
  chain(place: number): number {
    return this.arena.words[chunkOf(place)]![unitOf(place) * 2 + CHAIN_WORD]!;
  }

  setChain(place: number, chain: number): void {
    this.arena.words[chunkOf(place)]![unitOf(place) * 2 + CHAIN_WORD] = chain;
  }

  /** Frees the key's entry. */
  release(place: number): void {
    this.arena.release(place, this.unitsOf(place));
  }

  /** Copies an entry to `target`, with `chain` as its earlier changes, and returns its place there. */
  copyTo(target: KeyEntries, place: number, chain: number): number {
    const copy = this.arena.copyTo(target.arena, place, this.unitsOf(place));
    target.setChain(copy, chain);
    return copy;
  }

  /** A view that is valid until the next change of the index. */
  key(place: number): Uint8Array {
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    const end = start + (this.lengths(place) & KEY_LENGTH_MASK);
    return this.arena.bytes[chunkOf(place)]!.subarray(start, end);
  }

  /** Of the key, see `keyHash`. */
  hash(place: number, hashKey: HashKey): number {
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    return keyHash(this.arena.bytes[chunkOf(place)]!, start, this.lengths(place) & KEY_LENGTH_MASK, hashKey);
  }

  hasKey(place: number, key: Uint8Array): boolean {
    const { length } = key;
    if ((this.lengths(place) & KEY_LENGTH_MASK) !== length) return false;
    const bytes = this.arena.bytes[chunkOf(place)]!;
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    return compareBytes(bytes, start, key, length) === 0;
  }

  /**
   * Below 0 when the key at `place` comes before `key` in the order of their bytes, 0 when it is that key,
   * else above.
   */
  compare(place: number, key: Uint8Array): number {
    const length = this.lengths(place) & KEY_LENGTH_MASK;
    const bytes = this.arena.bytes[chunkOf(place)]!;
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    return compareBytes(bytes, start, key, Math.min(length, key.length)) || length - key.length;
  }

  /** Of the key, in bytes. */
  length(place: number): number {
    return this.lengths(place) & KEY_LENGTH_MASK;
  }

  /** Four bytes of the key from `from` on, as a number. */
  head(place: number, from: number): number {
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    return headOf(this.arena.bytes[chunkOf(place)]!, start + from, start + this.length(place));
  }

  /** Like `compare`, but only for the leading bytes. The key at `place` must have at least that many. */
  compareFirst(place: number, key: Uint8Array, count: number): number {
    const bytes = this.arena.bytes[chunkOf(place)]!;
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    return compareBytes(bytes, start, key, Math.min(count, key.length)) || Number(key.length < count);
  }

  /** The length of the common prefix of two keys. */
  common(place: number, other: number): number {
    const bytes = this.arena.bytes[chunkOf(place)]!;
    const others = this.arena.bytes[chunkOf(other)]!;
    const start = (unitOf(place) + FIXED_UNITS) * UNIT_BYTES;
    const otherStart = (unitOf(other) + FIXED_UNITS) * UNIT_BYTES;
    const length = Math.min(this.length(place), this.length(other));
    const words = this.arena.words[chunkOf(place)]!;
    const otherWords = this.arena.words[chunkOf(other)]!;
    let at = 0;
    while (at + 4 <= length && words[(start + at) >>> 2] === otherWords[(otherStart + at) >>> 2]) at += 4;
    while (at < length && bytes[start + at] === others[otherStart + at]) at++;
    return at;
  }

  private unitsOf(place: number): number {
    return FIXED_UNITS + Math.ceil((this.lengths(place) & KEY_LENGTH_MASK) / UNIT_BYTES);
  }

  private lengths(place: number): number {
    return this.arena.words[chunkOf(place)]![unitOf(place) * 2 + LENGTHS_WORD]!;
  }
}

/** Compares `count` bytes from `start` on with the first ones of `key`. */
function compareBytes(bytes: Uint8Array, start: number, key: Uint8Array, count: number): number {
  const looped = Math.min(count, LOOPED_BYTES);
  for (let at = 0; at < looped; at++) {
    const difference = bytes[start + at]! - key[at]!;
    if (difference !== 0) return difference;
  }
  return count === looped
    ? 0
    : Buffer.prototype.compare.call(bytes, key, looped, count, start + looped, start + count);
}
