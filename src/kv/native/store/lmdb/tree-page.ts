import { LmdbNumbers } from "./lmdb-numbers.ts";
import {
  BIG_DATA,
  BRANCH,
  KIND_MASK,
  LEAF,
  type LmdbTree,
  LmdbTreeError,
  NODE_HEADER_BYTES,
  PAGE_HEADER_BYTES,
  treeAt,
} from "./lmdb-trees.ts";

/** Consecutive pages of a file. */
export interface Extent {
  readonly page: number;
  readonly count: number;
}

/** A copy of a branch or leaf of an LMDB tree. Its nodes are numbered from 0. A malformed node throws RangeError. */
export class TreePage {
  readonly isLeaf: boolean;
  readonly nodeCount: number;
  private readonly bytes: Buffer;
  private readonly numbers: LmdbNumbers;

  /** @throws LmdbTreeError if the bytes are not the branch or leaf with this number */
  constructor(bytes: Buffer, number: number) {
    this.bytes = bytes;
    this.numbers = new LmdbNumbers(bytes);
    const kind = this.numbers.u16(18) & KIND_MASK;
    if (this.numbers.u64(0) !== number || (kind !== LEAF && kind !== BRANCH))
      throw new LmdbTreeError(`page ${number} is no part of a tree`);
    this.isLeaf = kind === LEAF;
    this.nodeCount = this.numbers.u16(20) >>> 1;
  }

  /** Returns a node's key in the tree of records. The first node of a branch has no key. */
  revisionOf(node: number): number {
    const at = this.offsetOf(node) + NODE_HEADER_BYTES;
    return this.bytes.readUInt32BE(at) * 2 ** 32 + this.bytes.readUInt32BE(at + 4);
  }

  /** Returns the last node whose key is at most `revision`, or the first node if there is none. */
  find(revision: number): number {
    let low = 0;
    let high = this.nodeCount - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.revisionOf(middle) <= revision) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Returns the number of the page to which a node of a branch points. */
  childOf(node: number): number {
    const at = this.offsetOf(node);
    return this.numbers.u32(at) + this.numbers.u16(at + 4) * 2 ** 32;
  }

  valueBytesOf(node: number): number {
    return this.numbers.u32(this.offsetOf(node));
  }

  /** Returns the pages of a leaf's value, or undefined if the value is in the leaf itself. */
  overflowOf(node: number): Extent | undefined {
    if ((this.numbers.u16(this.offsetOf(node) + 4) & BIG_DATA) === 0) return undefined;
    const count = Math.ceil((PAGE_HEADER_BYTES + this.valueBytesOf(node)) / this.bytes.length);
    return { page: this.numbers.u64(this.valueOffsetOf(node)), count };
  }

  /** Looks up a database in the leaf that lists them. LMDB stores each name with a terminating zero byte. */
  database(name: string): LmdbTree {
    for (let node = 0; node < this.nodeCount; node++) {
      const valueAt = this.valueOffsetOf(node);
      const key = this.bytes.toString("latin1", this.offsetOf(node) + NODE_HEADER_BYTES, valueAt);
      if (key === `${name}\0`) return treeAt(this.numbers, valueAt);
    }
    throw new LmdbTreeError(`there is no database "${name}"`);
  }

  private offsetOf(node: number): number {
    return PAGE_HEADER_BYTES + this.numbers.u16(PAGE_HEADER_BYTES + 2 * node);
  }

  private valueOffsetOf(node: number): number {
    const at = this.offsetOf(node);
    return at + NODE_HEADER_BYTES + this.numbers.u16(at + 6);
  }
}
