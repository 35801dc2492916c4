import { type HashKey, keyHash } from "../../../record-format/key-hash.ts";
import type { Arena } from "./arena.ts";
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

/** The number of bytes compared in a JavaScript loop. The native `Buffer.compare` is faster for the rest. */
const LOOPED_BYTES = 96;

/** What is known of the latest change of a key. */
export interface KeyState {
  /** The revision of the change's own record, which can be lower than the revision that clients see. See `Change`. */
  readonly recordRevision: number;
  /** How many changes of the same transaction follow this one. Clients see the revision of the last. */
  readonly behind: number;
  readonly createRevision: number;
  /** The number of puts since the key was created, or 0 if it is deleted. */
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
    const ref = this.arena.allocate(FIXED_UNITS + Math.ceil(key.length / UNIT_BYTES));
    const words = this.arena.words[chunkOf(ref)]!;
    const at = unitOf(ref);
    words[at * 2 + CHAIN_WORD] = 0;
    words[at * 2 + LENGTHS_WORD] = key.length;
    this.arena.bytes[chunkOf(ref)]!.set(key, (at + FIXED_UNITS) * UNIT_BYTES);
    this.change(ref, state);
    return ref;
  }

  change(ref: number, { recordRevision, behind, createRevision, keyVersion, recordBytes }: KeyState): void {
    const numbers = this.arena.numbers[chunkOf(ref)]!;
    const words = this.arena.words[chunkOf(ref)]!;
    const at = unitOf(ref);
    words[at * 2] = recordRevision;
    words[at * 2 + 1] = Math.floor(recordRevision / TWO_32) + (behind << HIGH_BITS);
    numbers[at + 1] = createRevision;
    numbers[at + 2] = keyVersion;
    const lengths = at * 2 + LENGTHS_WORD;
    words[lengths] = (words[lengths]! & KEY_LENGTH_MASK) | ((recordBytes >>> 2) << KEY_LENGTH_BITS);
  }

  /** Returns the revision of the key's latest record. */
  recordRevision(ref: number): number {
    const words = this.arena.words[chunkOf(ref)]!;
    const at = unitOf(ref) * 2;
    return (words[at + 1]! & HIGH_MASK) * TWO_32 + words[at]!;
  }

  /** Returns the key's mod_revision as clients see it: the last revision of the transaction that changed it. */
  modRevision(ref: number): number {
    return this.recordRevision(ref) + (this.arena.words[chunkOf(ref)]![unitOf(ref) * 2 + 1]! >>> HIGH_BITS);
  }

  createRevision(ref: number): number {
    return this.arena.numbers[chunkOf(ref)]![unitOf(ref) + 1]!;
  }

  /** Returns the number of puts since the key was created, or 0 if it is deleted. */
  keyVersion(ref: number): number {
    return this.arena.numbers[chunkOf(ref)]![unitOf(ref) + 2]!;
  }

  recordBytes(ref: number): number {
    return (this.lengths(ref) >>> KEY_LENGTH_BITS) << 2;
  }

  keyBytes(ref: number): number {
    return this.lengths(ref) & KEY_LENGTH_MASK;
  }

  /** Returns the ref of the list of the key's earlier revisions. See `ChangeChains`. */
  chain(ref: number): number {
    return this.arena.words[chunkOf(ref)]![unitOf(ref) * 2 + CHAIN_WORD]!;
  }

  setChain(ref: number, chain: number): void {
    this.arena.words[chunkOf(ref)]![unitOf(ref) * 2 + CHAIN_WORD] = chain;
  }

  /** Frees the key's entry. */
  release(ref: number): void {
    this.arena.release(ref, this.unitsOf(ref));
  }

  /** Copies an entry to `target`, with `chain` as its earlier changes, and returns its ref there. */
  copyTo(target: KeyEntries, ref: number, chain: number): number {
    const copy = this.arena.copyTo(target.arena, ref, this.unitsOf(ref));
    target.setChain(copy, chain);
    return copy;
  }

  /** Returns the key's bytes, as a view that is valid until the next change of the index. */
  key(ref: number): Uint8Array {
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    const end = start + (this.lengths(ref) & KEY_LENGTH_MASK);
    return this.arena.bytes[chunkOf(ref)]!.subarray(start, end);
  }

  /** Returns the hash of the key at `ref`. See `keyHash`. */
  hash(ref: number, hashKey: HashKey): number {
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    return keyHash(this.arena.bytes[chunkOf(ref)]!, start, this.lengths(ref) & KEY_LENGTH_MASK, hashKey);
  }

  hasKey(ref: number, key: Uint8Array): boolean {
    const { length } = key;
    if ((this.lengths(ref) & KEY_LENGTH_MASK) !== length) return false;
    const bytes = this.arena.bytes[chunkOf(ref)]!;
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    return compareBytes(bytes, start, key, length) === 0;
  }

  /**
   * Compares the key at `ref` with `key` bytewise. The result is negative if it sorts first, and 0 if they are equal.
   */
  compare(ref: number, key: Uint8Array): number {
    const length = this.lengths(ref) & KEY_LENGTH_MASK;
    const bytes = this.arena.bytes[chunkOf(ref)]!;
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    return compareBytes(bytes, start, key, Math.min(length, key.length)) || length - key.length;
  }

  /** Returns the key's length in bytes. */
  length(ref: number): number {
    return this.lengths(ref) & KEY_LENGTH_MASK;
  }

  /** Returns the size of the key's entry in memory. */
  sizeBytes(ref: number): number {
    return this.unitsOf(ref) * UNIT_BYTES;
  }

  /** Four bytes of the key from `from` on, as a number. */
  head(ref: number, from: number): number {
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    return headOf(this.arena.bytes[chunkOf(ref)]!, start + from, start + this.length(ref));
  }

  /** Like `compare`, but only for the leading bytes. The key at `ref` must have at least that many. */
  compareFirst(ref: number, key: Uint8Array, count: number): number {
    const bytes = this.arena.bytes[chunkOf(ref)]!;
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    return compareBytes(bytes, start, key, Math.min(count, key.length)) || Number(key.length < count);
  }

  /** The length of the common prefix of two keys. */
  common(ref: number, other: number): number {
    const bytes = this.arena.bytes[chunkOf(ref)]!;
    const others = this.arena.bytes[chunkOf(other)]!;
    const start = (unitOf(ref) + FIXED_UNITS) * UNIT_BYTES;
    const otherStart = (unitOf(other) + FIXED_UNITS) * UNIT_BYTES;
    const length = Math.min(this.length(ref), this.length(other));
    const words = this.arena.words[chunkOf(ref)]!;
    const otherWords = this.arena.words[chunkOf(other)]!;
    let at = 0;
    while (at + 4 <= length && words[(start + at) >>> 2] === otherWords[(otherStart + at) >>> 2]) at += 4;
    while (at < length && bytes[start + at] === others[otherStart + at]) at++;
    return at;
  }

  private unitsOf(ref: number): number {
    return FIXED_UNITS + Math.ceil((this.lengths(ref) & KEY_LENGTH_MASK) / UNIT_BYTES);
  }

  private lengths(ref: number): number {
    return this.arena.words[chunkOf(ref)]![unitOf(ref) * 2 + LENGTHS_WORD]!;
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
