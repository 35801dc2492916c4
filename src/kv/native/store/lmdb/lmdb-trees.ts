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

/** How many bytes are read at a time at most, since neighbouring pages are mostly needed together. */
const READ_AHEAD_BYTES = 1 << 18;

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
 * The content of entries is not checked. Pages are read synchronously, a few in each step.
 */
export class LmdbTrees {
  private readonly readFile: (target: Buffer, at: number) => number;
  private readonly pageBytes: number;
  private readonly pages: number;
  private readonly transaction: number;
  private readonly seen: Uint8Array;
  /**
   * The named databases found in a leaf page. They are checked later, because reading them would overwrite that page's
   * buffer.
   */
  private readonly databases: (readonly [tree: LmdbTree, name: string])[] = [];
  private readonly window = Buffer.allocUnsafeSlow(READ_AHEAD_BYTES);
  private windowBytes = 0;
  private windowAt = 0;
  private readsInStep = 0;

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
    this.seen = new Uint8Array(this.pages);
  }

  /** @throws LmdbTreeError */
  *check({ depth, entries, root }: LmdbTree, name: string): Steps<void> {
    if (root === NO_PAGE && depth === 0 && entries === 0) return;
    if (depth < 1 || depth > DEPTH_MAX) throw new LmdbTreeError(`${name} is a tree of ${depth} levels`);
    if (root === NO_PAGE) throw new LmdbTreeError(`${name} has no valid first page`);
    const found = yield* this.checkPage(root, depth);
    if (found !== entries) throw new LmdbTreeError(`${name} has ${found} entries instead of ${entries}`);
    for (const database of this.databases.splice(0)) yield* this.check(...database);
  }

  /** Validates a page and its descendants, and returns the number of entries in them. */
  private *checkPage(number: number, depth: number): Steps<number> {
    if (this.readsInStep >= STEP_READS) {
      this.readsInStep = 0;
      yield;
    }
    this.visit(number, 1);
    const page = this.read(number, depth === 1 ? LEAF : BRANCH);
    const lower = page.u16(20);
    const upper = page.u16(22);
    const room = this.pageBytes - PAGE_HEADER_BYTES;
    if (lower === 0 || lower % 2 !== 0 || lower > upper || upper > room)
      throw damaged(number, "is malformed");
    let entries = 0;
    for (let place = 0; place < lower; place += 2) {
      const at = page.u16(PAGE_HEADER_BYTES + place);
      if (at < upper || at + NODE_HEADER_BYTES > room) throw damaged(number, "has a node outside the page");
      const node = PAGE_HEADER_BYTES + at;
      const nodeRoom = room - at - NODE_HEADER_BYTES - page.u16(node + 6);
      if (depth === 1) entries += this.checkLeaf(page, node, nodeRoom, number);
      else if (nodeRoom < 0) throw damaged(number, "has a key that extends beyond the page");
      else entries += yield* this.checkPage(page.u32(node) + page.u16(node + 4) * 2 ** 32, depth - 1);
    }
    return entries;
  }

  /** Validates one node of a leaf page. `node` is its offset in the page. */
  private checkLeaf(page: LmdbNumbers, node: number, room: number, number: number): number {
    const flags = page.u16(node + 4);
    const valueAt = node + NODE_HEADER_BYTES + page.u16(node + 6);
    const valueBytes = page.u32(node);
    const isBig = (flags & BIG_DATA) !== 0;
    if ((isBig ? OVERFLOW_NODE_BYTES : valueBytes) > room)
      throw damaged(number, "has a value that extends beyond the page");
    if (isBig && page.u64(valueAt) === NO_PAGE) throw damaged(number, "has a value on an invalid page");
    if (isBig) this.checkOverflow(page.u64(valueAt), valueBytes);
    else if ((flags & SUB_DATA) !== 0) {
      if (valueBytes !== TREE_BYTES) throw damaged(number, "has an invalid database");
      this.databases.push([treeAt(page, valueAt), `a database of page ${number}`]);
    } else if (flags !== 0) throw damaged(number, "has a value of an unknown kind");
    return 1;
  }

  private checkOverflow(number: number, valueBytes: number): void {
    const count = Math.floor((PAGE_HEADER_BYTES - 1 + valueBytes) / this.pageBytes) + 1;
    this.visit(number, count);
    if (this.read(number, OVERFLOW).u32(20) !== count)
      throw damaged(number, "has the wrong overflow page count");
  }

  /** Marks pages as seen, and rejects duplicates and invalid numbers. Pages 0 and 1 are reserved for the meta pages. */
  private visit(number: number, count: number): void {
    if (number < 2 || number + count > this.pages)
      throw new LmdbTreeError(`page ${number} is referenced, but the file has only ${this.pages} pages`);
    for (let page = number; page < number + count; page++) {
      if (this.seen[page] === 1) throw damaged(page, "is referenced twice");
      this.seen[page] = 1;
    }
  }

  private read(number: number, kind: number): LmdbNumbers {
    const page = new LmdbNumbers(this.pageAt(number * this.pageBytes, kind));
    if (page.u64(0) !== number || (page.u16(18) & KIND_MASK) !== kind)
      throw damaged(number, "has the wrong number or type");
    // Reject a page that is newer than the last commit, which LMDB would mistake for a dirty page
    // of its current transaction.
    if (page.u64(8) > this.transaction) throw damaged(number, "is newer than the last transaction");
    return page;
  }

  /** Reads a page, or only the header of an overflow page. A leaf's buffer is valid until the next leaf is read. */
  private pageAt(at: number, kind: number): Buffer {
    if (kind !== LEAF)
      return this.readInto(Buffer.allocUnsafe(kind === BRANCH ? this.pageBytes : PAGE_HEADER_BYTES), at);
    const beyond = at - this.windowAt - this.windowBytes;
    if (at < this.windowAt || beyond >= 0) {
      // Read ahead only while leaves follow each other: in a file whose pages were reused they do not.
      const follows = beyond >= 0 && beyond <= this.windowBytes;
      const wanted = follows ? 2 * this.windowBytes : this.pageBytes;
      this.windowBytes = Math.min(wanted, READ_AHEAD_BYTES, this.pages * this.pageBytes - at);
      this.windowAt = at;
      this.readInto(this.window.subarray(0, this.windowBytes), at);
    }
    return this.window.subarray(at - this.windowAt, at - this.windowAt + this.pageBytes);
  }

  private readInto(bytes: Buffer, at: number): Buffer {
    this.readsInStep += 1;
    let filled = 0;
    while (filled < bytes.length) {
      const count = this.readFile(bytes.subarray(filled), at + filled);
      if (count === 0) throw new LmdbTreeError(`the file ends at byte ${at + filled}`);
      filled += count;
    }
    return bytes;
  }
}

function damaged(page: number, problem: string): LmdbTreeError {
  return new LmdbTreeError(`page ${page} ${problem}`);
}
