/**
 * The sorted part of the key index, which range reads traverse.
 *
 * Tested in `test/kv/native/store/index/key-index.test.ts`.
 */
import type { BlockLocator } from "./block-locator.ts";
import type { KeyEntries } from "./key-entries.ts";
import { SortedRefs } from "./sorted-refs.ts";

/** The maximum number of refs in a block. It limits the memory moved by an insertion to a few kilobytes. */
const BLOCK_REFS = 512;
/** The capacity of a block that starts small. V8 keeps arrays of this size on its heap, where they are cheap to create. */
const SMALL_BLOCK_REFS = 8;
/** The memory for a block, including its entry in the list of blocks. */
const BLOCK_BYTES = BLOCK_REFS * 8 + 300;

/** Where a key is, or would be. */
interface Position {
  readonly block: number;
  readonly at: number;
}

/** The number of keys in a block, and the newest record that any of them can have. */
export type BlockSummary = Readonly<Pick<SortedRefs, "count" | "lastRecord">>;

/** A position in the key order, moving in one direction. Valid until the next change. */
export interface OrderCursor {
  /** The ref of the current key, or 0 at the end. */
  readonly ref: number;
  next(): void;
}

class ForwardCursor implements OrderCursor {
  private readonly blocks: readonly SortedRefs[];
  private readonly end: Position;
  private readonly since: number;
  private block: number;
  private at: number;

  /**
   * @param end the position at which the cursor stops
   * @param since the cursor skips keys that have not changed after this revision
   */
  constructor(blocks: readonly SortedRefs[], { block, at }: Position, end: Position, since: number) {
    this.blocks = blocks;
    this.block = block;
    this.at = at;
    this.end = end;
    this.since = since;
    if (since > 0) this.skipUnchanged();
  }

  get ref(): number {
    const { block, at, end } = this;
    const isInside = block < end.block || (block === end.block && at < end.at);
    return isInside ? this.blocks[block]!.at(at) : 0;
  }

  next(): void {
    this.at += 1;
    if (this.at === this.blocks[this.block]!.count) {
      this.block += 1;
      this.at = 0;
    }
    if (this.since > 0) this.skipUnchanged();
  }

  private skipUnchanged(): void {
    const { blocks, since } = this;
    const last = Math.min(this.end.block, blocks.length - 1);
    let { block, at } = this;
    for (; block <= last; block++, at = 0) {
      if (blocks[block]!.newest <= since) continue;
      at = blocks[block]!.firstNewer(at, since);
      if (at < blocks[block]!.count) break;
    }
    this.block = block;
    this.at = at;
  }
}

/** Like `ForwardCursor`, but moves from the last key before `end` down to `start`. */
class BackwardCursor implements OrderCursor {
  ref = 0;
  private readonly blocks: readonly SortedRefs[];
  private readonly start: Position;
  private readonly since: number;
  private readonly record: number;
  private block: number;
  private at: number;

  /** @param record the cursor skips blocks that have no record after this one */
  constructor(blocks: readonly SortedRefs[], start: Position, end: Position, since: number, record = 0) {
    this.record = record;
    this.blocks = blocks;
    this.start = start;
    this.since = since;
    this.block = end.block;
    this.at = end.at;
    this.next();
  }

  next(): void {
    const { blocks, start, since, record } = this;
    let { block } = this;
    let at = this.at - 1;
    while (block >= start.block) {
      if (at >= 0 && blocks[block]!.lastRecord <= record) at = -1;
      if (at >= 0 && since > 0) at = blocks[block]!.newest > since ? blocks[block]!.lastNewer(at, since) : -1;
      if (at >= 0) break;
      block -= 1;
      at = (blocks[block]?.count ?? 0) - 1;
    }
    this.block = block;
    this.at = at;
    this.ref = block > start.block || (block === start.block && at >= start.at) ? blocks[block]!.at(at) : 0;
  }
}

export interface KeyOrderOptions {
  /** Whether each block tracks its newest revision. If so, call `updateNewest` on changes. */
  readonly tracksNewest?: boolean;
  /** Makes `noteRecord` fast. It must be empty. */
  readonly locator?: BlockLocator;
  /** Whether a new block starts small. A set that is often empty would otherwise allocate a full block for each key. */
  readonly isOftenEmpty?: boolean;
}

/** A set of keys in byte order, stored in non-empty blocks, with an index of each block's first key. */
export class KeyOrder {
  private readonly entries: KeyEntries;
  private readonly blocks: SortedRefs[] = [];
  private readonly firsts: SortedRefs;
  private readonly tracksNewest: boolean;
  private readonly locator: BlockLocator | undefined;
  private readonly newBlockRefs: number;
  private count = 0;
  /** Caches the number of keys before each block. Adding or removing a key resets it to undefined. */
  private ranks: number[] | undefined;
  /** The position after the key that was added last, where a sorted load continues. It is only a guess. */
  private expectedBlock = 0;
  private expectedAt = 1;

  constructor(entries: KeyEntries, { tracksNewest = false, locator, isOftenEmpty }: KeyOrderOptions = {}) {
    this.newBlockRefs = isOftenEmpty ? SMALL_BLOCK_REFS : BLOCK_REFS;
    this.locator = locator;
    this.entries = entries;
    this.tracksNewest = tracksNewest;
    this.firsts = new SortedRefs(entries, 16);
  }

  get size(): number {
    return this.count;
  }

  /** The size in memory. */
  get sizeBytes(): number {
    return this.blocks.length * BLOCK_BYTES;
  }

  /** Adds a key, which must not be in the set yet. */
  add(ref: number, key: Uint8Array): void {
    this.resize(1);
    const isExpected = this.belongsAtExpected(key);
    const number = isExpected ? this.expectedBlock : this.blockFor(key);
    const block = this.blocks[number];
    const at = isExpected ? this.expectedAt : (block?.search(key) ?? 0);
    this.expectedBlock = number;
    this.expectedAt = at + 1;
    const isLast = number >= this.blocks.length - 1 && at === (block?.count ?? 0);
    // Start a new block instead of splitting the last, so that keys added in ascending order fill their blocks.
    if (block === undefined || (block.count === BLOCK_REFS && isLast)) this.addBlock(ref);
    else if (block.count < BLOCK_REFS) this.insert(number, at, ref);
    else {
      const half = block.count >>> 1;
      const upper = block.split(half);
      this.locator?.add(upper);
      this.blocks.splice(number + 1, 0, upper);
      this.firsts.insert(number + 1, upper.at(0));
      if (at <= half) this.insert(number, at, ref);
      else this.insert(number + 1, at - half, ref);
    }
  }

  /** Adds sorted keys that come after all others. */
  append(refs: readonly number[]): void {
    this.resize(refs.length);
    for (let at = 0; at < refs.length;) {
      const last = this.blocks[this.blocks.length - 1];
      if (last === undefined || last.count === BLOCK_REFS) this.addBlock(refs[at++]!);
      else {
        const fitting = refs.slice(at, at + BLOCK_REFS - last.count);
        last.append(fitting);
        this.locator?.assign(last, last.count - fitting.length, last.count);
        at += fitting.length;
      }
    }
  }

  /** Removes a key, which must be in the set. */
  remove(key: Uint8Array): void {
    const number = this.blockFor(key);
    this.removeAt(number, this.blocks[number]!.search(key));
  }

  /** Like `remove`, for a key that may be missing. The set must not be empty. */
  removeIfPresent(ref: number, key: Uint8Array): void {
    const number = this.blocks.length === 1 ? 0 : this.blockFor(key);
    const at = this.blocks[number]!.indexOf(ref);
    if (at !== -1) this.removeAt(number, at);
  }

  /** Records a change of a key that stays in the set. */
  noteRecord(ref: number, key: Uint8Array, record: number): void {
    const block = this.locator?.blockOf(ref) ?? this.blocks[this.blockFor(key)]!;
    block.noteRecord(record);
  }

  /** Recomputes the newest revision of the block that contains `key`, after that key has changed. */
  updateNewest(key: Uint8Array): void {
    this.blocks[this.blockFor(key)]!.updateNewest();
  }

  /**
   * Returns a cursor over the keys with `start` <= key < `end`.
   * @param since skips keys that have not changed after this revision. A whole block of them is skipped in one step.
   */
  between(start: Uint8Array, end?: Uint8Array, since: number = 0): OrderCursor {
    return new ForwardCursor(this.blocks, this.positionOf(start), this.positionOf(end), since);
  }

  /** Like `between`, but in descending order. */
  backwards(start: Uint8Array, end?: Uint8Array, since: number = 0): OrderCursor {
    return new BackwardCursor(this.blocks, this.positionOf(start), this.positionOf(end), since);
  }

  /** Like `backwards`, but skips only whole blocks: those that have no record after `record`. */
  changedBlocksBackwards(start: Uint8Array, end: Uint8Array | undefined, record: number): OrderCursor {
    return new BackwardCursor(this.blocks, this.positionOf(start), this.positionOf(end), 0, record);
  }

  /** Returns the blocks that lie entirely within a key range. They are valid until the next change. */
  blocksWithin(start: Uint8Array, end: Uint8Array | undefined): readonly BlockSummary[] {
    const { block, at } = this.positionOf(start);
    return this.blocks.slice(at === 0 ? block : block + 1, this.positionOf(end).block);
  }

  /** Returns the number of keys with `start` <= key < `end`. */
  countBetween(start: Uint8Array, end: Uint8Array | undefined): number {
    return Math.max(0, (end === undefined ? this.size : this.countBefore(end)) - this.countBefore(start));
  }

  /** How many keys come before `key`. After a change it looks at each block once: a millisecond for millions of keys. */
  private countBefore(key: Uint8Array): number {
    if (this.ranks === undefined) {
      this.ranks = [0];
      for (const { count } of this.blocks) this.ranks.push(this.ranks.at(-1)! + count);
    }
    const { block, at } = this.positionOf(key);
    return this.ranks[block]! + at;
  }

  /** Returns the position of the first key that is >= `key`, or the end position if `key` is undefined. */
  private positionOf(key: Uint8Array | undefined): Position {
    if (key === undefined || this.count === 0) return { block: this.blocks.length, at: 0 };
    const block = this.blockFor(key);
    const at = this.blocks[block]!.search(key);
    return at === this.blocks[block]!.count ? { block: block + 1, at: 0 } : { block, at };
  }

  private belongsAtExpected(key: Uint8Array): boolean {
    const { entries, blocks, expectedBlock, expectedAt } = this;
    const block = blocks[expectedBlock];
    if (block === undefined || expectedAt > block.count) return false;
    if (entries.compare(block.at(expectedAt - 1), key) > 0) return false;
    const next = expectedAt < block.count ? block.at(expectedAt) : blocks[expectedBlock + 1]?.at(0);
    return next === undefined || entries.compare(next, key) > 0;
  }

  private resize(more: number): void {
    this.count += more;
    this.ranks = undefined;
  }

  /** The last block whose first key is <= `key`, or the first block if there is none. */
  private blockFor(key: Uint8Array): number {
    const { firsts, entries } = this;
    const number = firsts.search(key);
    const isFirstThere = number < firsts.count && entries.hasKey(firsts.at(number), key);
    return isFirstThere ? number : Math.max(0, number - 1);
  }

  private insert(number: number, at: number, ref: number): void {
    const block = this.blocks[number]!;
    block.insert(at, ref);
    this.locator?.assign(block, at, at + 1);
    if (at === 0) this.firsts.replace(number, ref);
  }

  private removeAt(number: number, at: number): void {
    this.resize(-1);
    const block = this.blocks[number]!;
    block.remove(at);
    if (block.count === 0) this.dropBlock(number);
    else {
      if (at === 0) this.firsts.replace(number, block.at(0));
      if (!this.joinNext(number)) this.joinNext(number - 1);
    }
  }

  private addBlock(ref: number): void {
    const block = new SortedRefs(this.entries, this.newBlockRefs, this.tracksNewest);
    block.insert(0, ref);
    this.locator?.add(block);
    this.firsts.insert(this.blocks.length, ref);
    this.blocks.push(block);
  }

  /** Merges a block with its successor if together they fill at most half a block. Returns whether it did. */
  private joinNext(number: number): boolean {
    const block = this.blocks[number];
    const next = this.blocks[number + 1];
    if (block === undefined || next === undefined) return false;
    if (block.count + next.count > BLOCK_REFS / 2) return false;
    block.join(next);
    this.locator?.assign(block, block.count - next.count, block.count);
    this.dropBlock(number + 1);
    return true;
  }

  private dropBlock(number: number): void {
    this.locator?.remove(this.blocks[number]!);
    this.blocks.splice(number, 1);
    this.firsts.remove(number);
  }
}
