import { CHUNK_UNITS, chunkOf, UNIT_BYTES, unitOf } from "./ref.ts";
import type { SortedRefs } from "./sorted-refs.ts";

/** A key's entry has at least this many units, so no two entries start in the same group of them. */
const GROUP_UNITS = 4;
const ID_MAX = 0xffff;

/** The most memory that a `BlockLocator` needs, as a share of the arena's. */
export const LOCATOR_SHARE: number = Uint16Array.BYTES_PER_ELEMENT / (GROUP_UNITS * UNIT_BYTES);

/**
 * Maps the ref of a key to its block in the key order. A put must update that block, and an ordered search for it would
 * add several percent to the put's cost. Blocks have 16-bit ids. Beyond some 20 million keys, new blocks get none.
 */
export class BlockLocator {
  /** The block id of each entry, by chunk of the arena. 0 means that the block has no id. */
  private readonly ids: (Uint16Array | undefined)[] = [];
  private readonly blocks: (SortedRefs | undefined)[] = [undefined];
  private readonly freeIds: number[] = [];

  /** Returns the block of a key that is in the order, or undefined if that block has no id. */
  blockOf(ref: number): SortedRefs | undefined {
    return this.blocks[this.ids[chunkOf(ref)]![(unitOf(ref) / GROUP_UNITS) | 0]!];
  }

  /** Registers a new block with its keys. */
  add(block: SortedRefs): void {
    block.id = this.freeIds.pop() ?? (this.blocks.length <= ID_MAX ? this.blocks.length : 0);
    if (block.id !== 0) this.blocks[block.id] = block;
    this.assign(block, 0, block.count);
  }

  remove({ id }: SortedRefs): void {
    if (id === 0) return;
    this.blocks[id] = undefined;
    this.freeIds.push(id);
  }

  /** Records that the keys at the positions from `first` up to but not including `end` have entered a block. */
  assign(block: SortedRefs, first: number, end: number): void {
    for (let at = first; at < end; at++) {
      const ref = block.at(at);
      this.ids[chunkOf(ref)] ??= new Uint16Array(CHUNK_UNITS / GROUP_UNITS);
      this.ids[chunkOf(ref)]![(unitOf(ref) / GROUP_UNITS) | 0] = block.id;
    }
  }
}
