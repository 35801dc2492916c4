import { LruCache } from "../../../../base/lru-cache.ts";
import type { DiskTurn } from "../format/record-loader.ts";
import { LmdbNumbers } from "./lmdb-numbers.ts";
import { type LmdbTree, LmdbTreeError, PAGE_HEADER_BYTES, treeAt } from "./lmdb-trees.ts";
import {
  type Branch,
  type Extent,
  type ParsePage,
  parseBranch,
  parseDatabases,
  type Value,
} from "./tree-page.ts";

/** Fills `target` from a byte offset of the file. */
export type ReadFile = (target: Buffer, position: number) => Promise<unknown>;

/** The offsets in a meta page of the tree of databases, and of the transaction's id. */
const DATABASES_AT = PAGE_HEADER_BYTES + 72;
const TRANSACTION_AT = PAGE_HEADER_BYTES + 128;
/** The most pages between two wanted pages that are read along, to save a disk read. */
const GAP_PAGES_MAX = 2;
const READ_BYTES_MAX = 256 << 10;
/** More than the largest record. It bounds what a malformed leaf can make the server read. */
const VALUE_BYTES_MAX = 4 << 20;
const BRANCHES_KEPT = 32;

/**
 * The buffers that no read is using. There are as many as reads have run at once. New buffers for each read would
 * cause frequent full garbage collections.
 */
const spareBuffers: Buffer[] = [];

/**
 * Reads pages of an LMDB file without its mapping, and adjacent pages together. It remembers the upper parts of the
 * trees, so it is out of date after the next commit.
 */
export class PageReader {
  private readonly readFile: ReadFile;
  private readonly pageBytes: number;
  private readonly branches = new LruCache<number, Branch>(BRANCHES_KEPT);
  private databases: Map<string, LmdbTree> | undefined;

  constructor(readFile: ReadFile, pageBytes: number) {
    this.readFile = readFile;
    this.pageBytes = pageBytes;
  }

  /** Returns a database as of the last commit. */
  async database(name: string, turn: DiskTurn): Promise<LmdbTree> {
    this.databases ??= await turn(async () => this.databases ?? this.readDatabases());
    const tree = this.databases.get(name);
    if (tree === undefined) throw new LmdbTreeError(`there is no database "${name}"`);
    return tree;
  }

  async branch(number: number, turn: DiskTurn): Promise<Branch> {
    const known = this.branches.get(number);
    if (known !== undefined) return known;
    const branch = await turn(async () => this.branches.get(number) ?? this.readPage(number, parseBranch));
    this.branches.set(number, branch);
    return branch;
  }

  /**
   * Returns the leaf for each number. A number can occur many times.
   * @param pages the pages to bring into the page cache, which must include the leaves
   */
  async leaves(
    numbers: readonly number[],
    parse: ParsePage<Value[]>,
    turn: DiskTurn,
    pages: readonly number[] = numbers,
  ): Promise<Value[][]> {
    const { pageBytes } = this;
    const leaves = new Map(numbers.map((number): [number, Value[]] => [number, []]));
    const parseRun = (first: number, bytes: Buffer): void => {
      for (let at = 0, number = first; at < bytes.length; at += pageBytes, number++)
        if (leaves.has(number)) leaves.set(number, parse(bytes.subarray(at, at + pageBytes), number));
    };
    const runs = this.joined(pages.map((page) => ({ page, count: 1 })));
    await Promise.all(runs.map((run) => turn(() => this.read(run, (bytes) => parseRun(run.page, bytes)))));
    return numbers.map((number) => leaves.get(number)!);
  }

  /** Brings pages into the page cache. */
  async touch(extents: readonly Extent[], turn: DiskTurn): Promise<void> {
    const partPages = READ_BYTES_MAX / this.pageBytes;
    const parts: Extent[] = [];
    for (const { page, count } of this.joined(extents))
      for (let at = 0; at < count && at * this.pageBytes < VALUE_BYTES_MAX; at += partPages)
        parts.push({ page: page + at, count: Math.min(partPages, count - at) });
    await Promise.all(parts.map((part) => turn(() => this.read(part, () => {}))));
  }

  /** Reads the list of databases, which fits into one leaf. */
  private async readDatabases(): Promise<Map<string, LmdbTree>> {
    const { root } = await this.read({ page: 0, count: 2 }, (bytes) => {
      const first = new LmdbNumbers(bytes);
      const second = first.from(this.pageBytes);
      return treeAt(second.u64(TRANSACTION_AT) > first.u64(TRANSACTION_AT) ? second : first, DATABASES_AT);
    });
    return this.readPage(root, parseDatabases);
  }

  private readPage<Content>(page: number, parse: ParsePage<Content>): Promise<Content> {
    return this.read({ page, count: 1 }, (bytes) => parse(bytes, page));
  }

  /** Reads pages, and passes them to `parse`, which must not keep the bytes. */
  private async read<Content>({ page, count }: Extent, parse: (bytes: Buffer) => Content): Promise<Content> {
    const buffer = spareBuffers.pop() ?? Buffer.allocUnsafeSlow(READ_BYTES_MAX);
    try {
      const bytes = buffer.subarray(0, count * this.pageBytes);
      await this.readFile(bytes, page * this.pageBytes);
      return parse(bytes);
    } finally {
      spareBuffers.push(buffer);
    }
  }

  /** Sorts extents, and joins those that one read can fetch. */
  private joined(extents: readonly Extent[]): Extent[] {
    const runs: { readonly page: number; count: number }[] = [];
    for (const { page, count } of extents.toSorted((a, b) => a.page - b.page)) {
      const run = runs.at(-1);
      const isNear = run !== undefined && page <= run.page + run.count + GAP_PAGES_MAX;
      if (isNear && (page + count - run.page) * this.pageBytes <= READ_BYTES_MAX)
        run.count = Math.max(run.count, page + count - run.page);
      else runs.push({ page, count });
    }
    return runs;
  }
}
