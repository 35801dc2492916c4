/** Parses the branches and leaves of an LMDB tree. The results do not refer to the bytes, so that buffers can be reused. */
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

const REVISION_BYTES = 8;

/** Consecutive pages of a file. */
export interface Extent {
  readonly page: number;
  readonly count: number;
}

/** A node of a branch. In the tree of records, `revision` is a lower bound for the records below it. */
export interface Child {
  readonly revision: number;
  readonly page: number;
}

/** A node of a leaf. */
export interface Value {
  readonly revision: number;
  readonly bytes: number;
  /** The pages of the value, or undefined if it is in the leaf itself. */
  readonly overflow: Extent | undefined;
}

/** Parses the page with this number. It throws if the bytes are another page, or are malformed. */
export type ParsePage<Content> = (bytes: Buffer, number: number) => Content;

/** A copy of a branch. It has hundreds of children and most reads need one, so they are parsed on demand. */
export class Branch {
  /** The number of children. */
  readonly count: number;
  private readonly bytes: Buffer;
  private readonly page: LmdbNumbers;

  constructor(bytes: Buffer, number: number) {
    this.bytes = Buffer.from(bytes);
    this.page = new LmdbNumbers(this.bytes);
    this.count = countNodes(this.page, number, BRANCH);
  }

  /** Returns the position of the child below which a revision belongs. */
  positionOf(revision: number): number {
    let low = 0;
    let high = this.count - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.child(middle).revision <= revision) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  child(position: number): Child {
    const { bytes, page } = this;
    if (position >= this.count) throw new LmdbTreeError(`a branch has only ${this.count} children`);
    const node = nodeAt(page, position);
    return { revision: revisionAt(bytes, page, node), page: page.u32(node) + page.u16(node + 4) * 2 ** 32 };
  }

  childrenFrom(first: number): Child[] {
    const children: Child[] = [];
    for (let position = first; position < this.count; position++) children.push(this.child(position));
    return children;
  }
}

export const parseBranch: ParsePage<Branch> = (bytes, number) => new Branch(bytes, number);

export const parseLeaf: ParsePage<Value[]> = (bytes, number) => {
  const page = new LmdbNumbers(bytes);
  return nodesOf(page, number, LEAF).map((node) => parseValue(bytes, page, node));
};

/** Parses only those values of a leaf that have pages of their own. */
export const parseOverflows: ParsePage<Value[]> = (bytes, number) => {
  const page = new LmdbNumbers(bytes);
  const values: Value[] = [];
  for (const node of nodesOf(page, number, LEAF))
    if (isBig(page, node)) values.push(parseValue(bytes, page, node));
  return values;
};

/** Parses the leaf that lists the databases. LMDB stores each name with a terminating zero byte. */
export const parseDatabases: ParsePage<Map<string, LmdbTree>> = (bytes, number) => {
  const page = new LmdbNumbers(bytes);
  const databases = new Map<string, LmdbTree>();
  for (const node of nodesOf(page, number, LEAF)) {
    const valueAt = endOfKey(page, node);
    databases.set(bytes.toString("latin1", node + NODE_HEADER_BYTES, valueAt - 1), treeAt(page, valueAt));
  }
  return databases;
};

function parseValue(bytes: Buffer, page: LmdbNumbers, node: number): Value {
  const valueBytes = page.u32(node);
  const count = Math.ceil((PAGE_HEADER_BYTES + valueBytes) / bytes.length);
  const overflow = isBig(page, node) ? { page: page.u64(endOfKey(page, node)), count } : undefined;
  return { revision: revisionAt(bytes, page, node), bytes: valueBytes, overflow };
}

function isBig(page: LmdbNumbers, node: number): boolean {
  return (page.u16(node + 4) & BIG_DATA) !== 0;
}

/** Returns the offsets of a page's nodes, in the order of their keys. */
function nodesOf(page: LmdbNumbers, number: number, kind: number): number[] {
  const nodes: number[] = [];
  const count = countNodes(page, number, kind);
  for (let position = 0; position < count; position++) nodes.push(nodeAt(page, position));
  return nodes;
}

/** @throws LmdbTreeError if the page does not have this number and kind */
function countNodes(page: LmdbNumbers, number: number, kind: number): number {
  if (page.u64(0) !== number || (page.u16(18) & KIND_MASK) !== kind)
    throw new LmdbTreeError(`page ${number} has the wrong number or type`);
  return page.u16(20) >>> 1;
}

function nodeAt(page: LmdbNumbers, position: number): number {
  return PAGE_HEADER_BYTES + page.u16(PAGE_HEADER_BYTES + 2 * position);
}

function endOfKey(page: LmdbNumbers, node: number): number {
  return node + NODE_HEADER_BYTES + page.u16(node + 6);
}

/** Returns a node's key, or 0 if it is no revision. The first node of a branch has no key. */
function revisionAt(bytes: Buffer, page: LmdbNumbers, node: number): number {
  if (page.u16(node + 6) !== REVISION_BYTES) return 0;
  const at = node + NODE_HEADER_BYTES;
  return bytes.readUInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4);
}
