import type { Steps } from "../../../../base/steps.ts";
import { LmdbNumbers } from "./lmdb-numbers.ts";

/**
 * The layout of LMDB's B-tree pages (mdb.c: MDB_page_header, MDB_node, MDB_db, MDB_ovpage). A page has a header, then
 * the offsets of its nodes in key order, and the nodes themselves at its end.
 */
export const PAGE_HEADER_BYTES = 24;
export const NODE_HEADER_BYTES = 8;
const TREE_BYTES = 48;
const OVERFLOW_NODE_BYTES = 24;

export const BRANCH = 0x01;
export const LEAF = 0x02;
const OVERFLOW = 0x04;
/** The bits of a page's flags that give its type. */
export const KIND_MASK = 0x6f;

/** The node flag for a value that is stored in overflow pages. */
export const BIG_DATA = 0x01;
/** The node flag for a value that is itself a tree, which is how LMDB stores a named database. */
const SUB_DATA = 0x02;

/** The root page number of an empty tree. On disk it has all bits set, which `LmdbNumbers` reads as Infinity. */
export const NO_PAGE: number = Number.POSITIVE_INFINITY;
/** The size of the stack, in pages, with which LMDB descends into a tree. */
const DEPTH_MAX = 32;

/*
 * The states of a page during the check. A branch or leaf that waits to be read has its level as its state instead,
 * from `LEAF_LEVEL` to `DEPTH_MAX`.
 */
const UNREFERENCED = 0;
const LEAF_LEVEL = 1;
/** The first overflow page of a value, which waits to be read. */
const VALUE_START = DEPTH_MAX + 1;
/** A further overflow page of a value. It has no header to check. */
const VALUE_REST = DEPTH_MAX + 2;
const CHECKED = DEPTH_MAX + 3;

/** The largest read. */
const READ_BYTES_MAX = 1 << 18;
/** A read continues across a gap of up to this size, which a cloud volume transfers in the time of one more read. */
const GAP_BYTES_MAX = 40 << 10;

export interface LmdbTree {
  readonly depth: number;
  readonly entries: number;
  readonly root: number;
}

/** Parses the tree descriptor (MDB_db) at offset `at` of a meta page or node. */
export function treeAt(numbers: LmdbNumbers, at: number): LmdbTree {
  return { depth: numbers.u16(at + 6), entries: numbers.u64(at + 32), root: numbers.u64(at + 40) };
}

/** The number of disk reads between yields. On a cloud volume, each read may take a millisecond or more. */
const STEP_READS = 32;

/** A B-tree in an LMDB file is damaged. */
export class LmdbTreeError extends Error {
  override readonly name: string = "LmdbTreeError";
}

/**
 * Validates the structure of the B-trees in an LMDB file. Every page must have the expected number and type, lie within
 * the file, contain its nodes, and be referenced only once. Every tree must have its declared entry count.
 *
 * The content of entries is not checked. Pages are read synchronously, a few in each step. Each level of a tree is read
 * in the order of the file, because in the order of the keys, every reused page would need a read of its own.
 */
export class LmdbTrees {
  private readonly readFile: (target: Buffer, at: number) => number;
  private readonly pageBytes: number;
  private readonly pages: number;
  private readonly transaction: number;
  private readonly states: Uint8Array;
  /** The named databases found in the leaves of the current tree. They are checked after it. */
  private readonly databases: (readonly [tree: LmdbTree, name: string])[] = [];
  private readonly buffer = Buffer.allocUnsafeSlow(READ_BYTES_MAX);
  private reads = 0;

  /**
   * @param transaction the id of the last committed transaction
   * @param readFile reads into `target` from the file offset `at`, and returns the number of bytes read
   */
  constructor(
    { pageBytes, sizeBytes, transaction }: { pageBytes: number; sizeBytes: number; transaction: number },
    readFile: (target: Buffer, at: number) => number,
  ) {
    this.readFile = readFile;
    this.transaction = transaction;
    this.pageBytes = pageBytes;
    this.pages = Math.floor(sizeBytes / pageBytes);
    this.states = new Uint8Array(this.pages);
  }

  /** @throws LmdbTreeError */
  *check({ depth, entries, root }: LmdbTree, name: string): Steps<void> {
    if (root === NO_PAGE && depth === 0 && entries === 0) return;
    if (depth < 1 || depth > DEPTH_MAX) throw new LmdbTreeError(`${name} is a tree of ${depth} levels`);
    if (root === NO_PAGE) throw new LmdbTreeError(`${name} has no valid first page`);
    this.refer(root, depth);
    for (let level = depth; level > LEAF_LEVEL; level--) yield* this.checkLevel(level);
    const found = yield* this.checkLevel(LEAF_LEVEL);
    // The values that lie before their leaves remain.
    if (this.states.includes(VALUE_START)) yield* this.checkLevel(LEAF_LEVEL);
    if (found !== entries) throw new LmdbTreeError(`${name} has ${found} entries instead of ${entries}`);
    for (const database of this.databases.splice(0)) yield* this.check(...database);
  }

  /** Validates the waiting pages of a level, and the waiting values on the way. Returns the number of nodes. */
  private *checkLevel(level: number): Steps<number> {
    let nodes = 0;
    for (let first = this.nextWaiting(level, 0); first < this.pages; first = this.nextWaiting(level, first)) {
      const end = this.endOfRead(level, first);
      const pages = this.read(first, end);
      for (let number = first; number < end; number++) {
        if (!this.isWaiting(level, number)) continue;
        const page = pages.from((number - first) * this.pageBytes);
        if (this.states[number] === VALUE_START) this.checkOverflow(page, number);
        else nodes += this.checkPage(page, number, level);
        this.states[number] = CHECKED;
      }
      if (this.reads % STEP_READS === 0) yield;
    }
    return nodes;
  }

  private isWaiting(level: number, number: number): boolean {
    const state = this.states[number];
    return state === level || state === VALUE_START;
  }

  /** Returns the first waiting page from `first` on, or the number of pages if there is none. */
  private nextWaiting(level: number, first: number): number {
    let number = first;
    while (number < this.pages && !this.isWaiting(level, number)) number++;
    return number;
  }

  /** Returns the page after the last one that is worth reading together with `first`. */
  private endOfRead(level: number, first: number): number {
    const limit = Math.min(this.pages, first + READ_BYTES_MAX / this.pageBytes);
    let end = first + 1;
    for (let number = end; number < limit && (number - end) * this.pageBytes <= GAP_BYTES_MAX; number++)
      if (this.isWaiting(level, number)) end = number + 1;
    return end;
  }

  /** Validates a branch or a leaf, marks the pages that it refers to, and returns the number of its nodes. */
  private checkPage(page: LmdbNumbers, number: number, level: number): number {
    this.checkHeader(page, number, level === LEAF_LEVEL ? LEAF : BRANCH);
    const lower = page.u16(20);
    const upper = page.u16(22);
    const room = this.pageBytes - PAGE_HEADER_BYTES;
    if (lower === 0 || lower % 2 !== 0 || lower > upper || upper > room)
      throw damaged(number, "is malformed");
    for (let place = 0; place < lower; place += 2) {
      const at = page.u16(PAGE_HEADER_BYTES + place);
      if (at < upper || at + NODE_HEADER_BYTES > room) throw damaged(number, "has a node outside the page");
      const node = PAGE_HEADER_BYTES + at;
      const nodeRoom = room - at - NODE_HEADER_BYTES - page.u16(node + 6);
      if (level === LEAF_LEVEL) this.checkLeaf(page, node, nodeRoom, number);
      else if (nodeRoom < 0) throw damaged(number, "has a key that extends beyond the page");
      else this.refer(page.u32(node) + page.u16(node + 4) * 2 ** 32, level - 1);
    }
    return lower / 2;
  }

  /** Validates one node of a leaf page. `node` is its offset in the page. */
  private checkLeaf(page: LmdbNumbers, node: number, room: number, number: number): void {
    const flags = page.u16(node + 4);
    const valueAt = node + NODE_HEADER_BYTES + page.u16(node + 6);
    const valueBytes = page.u32(node);
    const isBig = (flags & BIG_DATA) !== 0;
    if ((isBig ? OVERFLOW_NODE_BYTES : valueBytes) > room)
      throw damaged(number, "has a value that extends beyond the page");
    if (isBig && page.u64(valueAt) === NO_PAGE) throw damaged(number, "has a value on an invalid page");
    if (isBig) this.referToValue(page.u64(valueAt), valueBytes);
    else if ((flags & SUB_DATA) !== 0) {
      if (valueBytes !== TREE_BYTES) throw damaged(number, "has an invalid database");
      this.databases.push([treeAt(page, valueAt), `a database of page ${number}`]);
    } else if (flags !== 0) throw damaged(number, "has a value of an unknown kind");
  }

  private checkOverflow(page: LmdbNumbers, number: number): void {
    this.checkHeader(page, number, OVERFLOW);
    let count = 1;
    while (this.states[number + count] === VALUE_REST) count++;
    if (page.u32(20) !== count) throw damaged(number, "has the wrong overflow page count");
  }

  private checkHeader(page: LmdbNumbers, number: number, kind: number): void {
    if (page.u64(0) !== number || (page.u16(18) & KIND_MASK) !== kind)
      throw damaged(number, "has the wrong number or type");
    // Reject a page that is newer than the last commit, which LMDB would mistake for a dirty page
    // of its current transaction.
    if (page.u64(8) > this.transaction) throw damaged(number, "is newer than the last transaction");
  }

  private referToValue(first: number, valueBytes: number): void {
    const count = Math.floor((PAGE_HEADER_BYTES - 1 + valueBytes) / this.pageBytes) + 1;
    this.refer(first, VALUE_START);
    for (let number = first + 1; number < first + count; number++) this.refer(number, VALUE_REST);
  }

  /** Sets the state of a referenced page, and rejects duplicates and invalid numbers. Pages 0 and 1 are the meta pages. */
  private refer(number: number, state: number): void {
    if (number < 2 || number >= this.pages)
      throw new LmdbTreeError(`page ${number} is referenced, but the file has only ${this.pages} pages`);
    if (this.states[number] !== UNREFERENCED) throw damaged(number, "is referenced twice");
    this.states[number] = state;
  }

  /** Reads the pages from `first` up to but not including `end`. They are valid until the next read. */
  private read(first: number, end: number): LmdbNumbers {
    const bytes = this.buffer.subarray(0, (end - first) * this.pageBytes);
    const at = first * this.pageBytes;
    this.reads += 1;
    let filled = 0;
    while (filled < bytes.length) {
      const count = this.readFile(bytes.subarray(filled), at + filled);
      if (count === 0) throw new LmdbTreeError(`the file ends at byte ${at + filled}`);
      filled += count;
    }
    return new LmdbNumbers(bytes);
  }
}

function damaged(page: number, problem: string): LmdbTreeError {
  return new LmdbTreeError(`page ${page} ${problem}`);
}
