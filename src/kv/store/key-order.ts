import type { KeyEntries } from "./key-entries.ts";
import { SortedPlaces } from "./sorted-places.ts";

/** Places in a block, at most: adding one moves some kilobytes. */
const BLOCK_PLACES = 512;
/** The memory for a block, including its entry in the list of blocks. */
const BLOCK_BYTES = BLOCK_PLACES * 8 + 300;

/** A position in the key order, moving in one direction. Valid until the next change. */
export class OrderCursor {
  private readonly blocks: readonly SortedPlaces[];
  private block: number;
  private at: number;

  constructor(blocks: readonly SortedPlaces[], block: number, at: number) {
    this.blocks = blocks;
    this.block = block;
    this.at = at;
  }

  /** 0: there are no more. */
  get place(): number {
    const block = this.blocks[this.block];
    return block === undefined ? 0 : block.at(this.at);
  }

  next(): void {
    this.at += 1;
    if (this.at < this.blocks[this.block]!.count) return;
    this.block += 1;
    this.at = 0;
  }

  /** Moving before the first key ends the cursor, as moving past the last one does. */
  previous(): void {
    this.at -= 1;
    if (this.at >= 0) return;
    this.block -= 1;
    this.at = (this.blocks[this.block]?.count ?? 0) - 1;
  }
}

/** A set of keys in byte order, stored in non-empty blocks, with an index of each block's first key. */
export class KeyOrder {
  private readonly entries: KeyEntries;
  private readonly blocks: SortedPlaces[] = [];
  private readonly firsts: SortedPlaces;
  private count = 0;

  constructor(entries: KeyEntries) {
    this.entries = entries;
    this.firsts = new SortedPlaces(entries, 16);
  }

  get size(): number {
    return this.count;
  }

  /** The size in memory. */
  get sizeBytes(): number {
    return this.blocks.length * BLOCK_BYTES;
  }

  /** Adds a key that is not there. */
  add(place: number, key: Uint8Array): void {
    this.count += 1;
    const number = this.blockFor(key);
    const block = this.blocks[number];
    const at = block?.search(key) ?? 0;
    const isLast = number >= this.blocks.length - 1 && at === (block?.count ?? 0);
    // Keys that come in their order fill one block after the other.
    if (block === undefined || (block.count === BLOCK_PLACES && isLast)) this.addBlock(place);
    else if (block.count < BLOCK_PLACES) this.insert(number, at, place);
    else {
      const half = block.count >>> 1;
      const upper = block.split(half);
      this.blocks.splice(number + 1, 0, upper);
      this.firsts.insert(number + 1, upper.at(0));
      if (at <= half) this.insert(number, at, place);
      else this.insert(number + 1, at - half, place);
    }
  }

  /** Adds sorted keys that come after all others. */
  append(places: readonly number[]): void {
    this.count += places.length;
    for (let at = 0; at < places.length; ) {
      const last = this.blocks[this.blocks.length - 1];
      if (last === undefined || last.count === BLOCK_PLACES) this.addBlock(places[at++]!);
      else {
        const fitting = places.slice(at, at + BLOCK_PLACES - last.count);
        last.append(fitting);
        at += fitting.length;
      }
    }
  }

  /** Removes a key that is there. */
  remove(key: Uint8Array): void {
    this.count -= 1;
    const number = this.blockFor(key);
    const block = this.blocks[number]!;
    const at = block.search(key);
    block.remove(at);
    if (block.count === 0) this.dropBlock(number);
    else {
      if (at === 0) this.firsts.replace(number, block.at(0));
      if (!this.joinNext(number)) this.joinNext(number - 1);
    }
  }

  /** A cursor at the first key that is >= `key`. */
  from(key: Uint8Array): OrderCursor {
    const number = this.blockFor(key);
    const block = this.blocks[number];
    const at = block?.search(key) ?? 0;
    return at === block?.count
      ? new OrderCursor(this.blocks, number + 1, 0)
      : new OrderCursor(this.blocks, number, at);
  }

  /** A backward cursor at the last key before `key`; undefined: at the very last key. */
  before(key: Uint8Array | undefined): OrderCursor {
    const number = key === undefined ? this.blocks.length - 1 : this.blockFor(key);
    const block = this.blocks[number];
    const behind = (key === undefined ? block?.count : block?.search(key)) ?? 0;
    const cursor = new OrderCursor(this.blocks, number, behind);
    cursor.previous();
    return cursor;
  }

  /**
   * How many keys come before `key`. It looks at blocks, not at keys: less than a millisecond for millions.
   */
  countBefore(key: Uint8Array): number {
    const number = this.blockFor(key);
    let count = this.blocks[number]?.search(key) ?? 0;
    for (let at = 0; at < number; at++) count += this.blocks[at]!.count;
    return count;
  }

  /** The last block whose first key is <= `key`, or the first block if there is none. */
  private blockFor(key: Uint8Array): number {
    const { firsts, entries } = this;
    const number = firsts.search(key);
    const isFirstThere = number < firsts.count && entries.hasKey(firsts.at(number), key);
    return isFirstThere ? number : Math.max(0, number - 1);
  }

  private insert(number: number, at: number, place: number): void {
    this.blocks[number]!.insert(at, place);
    if (at === 0) this.firsts.replace(number, place);
  }

  private addBlock(place: number): void {
    const block = new SortedPlaces(this.entries, BLOCK_PLACES);
    block.insert(0, place);
    this.firsts.insert(this.blocks.length, place);
    this.blocks.push(block);
  }

  /** Merges two blocks if they fit into one. */
  private joinNext(number: number): boolean {
    const block = this.blocks[number];
    const next = this.blocks[number + 1];
    if (block === undefined || next === undefined) return false;
    if (block.count + next.count > BLOCK_PLACES / 2) return false;
    block.join(next);
    this.dropBlock(number + 1);
    return true;
  }

  private dropBlock(number: number): void {
    this.blocks.splice(number, 1);
    this.firsts.remove(number);
  }
}
