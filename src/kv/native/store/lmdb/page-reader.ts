import { LruCache } from "../../../../base/lru-cache.ts";
import type { DiskTurn } from "../format/record-loader.ts";
import { LmdbNumbers } from "./lmdb-numbers.ts";
import { type LmdbTree, PAGE_HEADER_BYTES, treeAt } from "./lmdb-trees.ts";
import { type Extent, TreePage } from "./tree-page.ts";

/** Fills `target` from a byte offset of the file. */
export type ReadFile = (target: Buffer, position: number) => Promise<unknown>;

/** The offsets in a meta page of the tree of databases, and of the transaction's id. */
const DATABASES_AT = PAGE_HEADER_BYTES + 72;
const TRANSACTION_AT = PAGE_HEADER_BYTES + 128;
/** The most pages between two wanted pages that are read along, to save a disk read. */
const GAP_PAGES_MAX = 2;
const READ_BYTES_MAX = 512 << 10;
/** More than the largest record. It bounds what a malformed leaf can make the server read. */
const VALUE_BYTES_MAX = 4 << 20;
const BRANCHES_KEPT = 64;

/** The target of all reads whose bytes are not needed. The system provides its memory when it is first written. */
const DISCARDED = Buffer.allocUnsafeSlow(READ_BYTES_MAX);

/**
 * Reads pages of an LMDB file without its mapping, and adjacent pages together. It remembers the upper parts of the
 * trees, so it is out of date after the next commit.
 */
export class PageReader {
  private readonly readFile: ReadFile;
  private readonly pageBytes: number;
  private readonly branches = new LruCache<number, TreePage>(BRANCHES_KEPT);
  private databases: TreePage | undefined;

  constructor(readFile: ReadFile, pageBytes: number) {
    this.readFile = readFile;
    this.pageBytes = pageBytes;
  }

  /** Returns a database as of the last commit. */
  async database(name: string, turn: DiskTurn): Promise<LmdbTree> {
    this.databases ??= await turn(async () => this.databases ?? this.readDatabases());
    return this.databases.database(name);
  }

  async branch(number: number, turn: DiskTurn): Promise<TreePage> {
    const read = async (): Promise<TreePage> => this.branches.get(number) ?? this.readPage(number);
    const page = this.branches.get(number) ?? (await turn(read));
    this.branches.set(number, page);
    return page;
  }

  /** Returns pages in the order of their numbers in the argument. */
  async pages(numbers: readonly number[], turn: DiskTurn): Promise<TreePage[]> {
    const { pageBytes } = this;
    const runs = this.joined(numbers.map((page) => ({ page, count: 1 })));
    const contents = await Promise.all(runs.map((run) => turn(() => this.read(run))));
    return numbers.map((number) => {
      const run = runs.findLastIndex(({ page }) => page <= number);
      const at = (number - runs[run]!.page) * pageBytes;
      return new TreePage(contents[run]!.subarray(at, at + pageBytes), number);
    });
  }

  /** Brings pages into the page cache. */
  async touch(extents: readonly Extent[], turn: DiskTurn): Promise<void> {
    const { pageBytes } = this;
    const reads: Promise<unknown>[] = [];
    for (const { page, count } of this.joined(extents)) {
      const bytes = Math.min(count * pageBytes, VALUE_BYTES_MAX);
      for (let at = 0; at < bytes; at += READ_BYTES_MAX)
        reads.push(turn(() => this.readFile(DISCARDED.subarray(0, bytes - at), page * pageBytes + at)));
    }
    await Promise.all(reads);
  }

  /** Reads the list of databases, which fits into one leaf. */
  private async readDatabases(): Promise<TreePage> {
    const first = new LmdbNumbers(await this.read({ page: 0, count: 2 }));
    const second = first.from(this.pageBytes);
    const newer = second.u64(TRANSACTION_AT) > first.u64(TRANSACTION_AT) ? second : first;
    return this.readPage(treeAt(newer, DATABASES_AT).root);
  }

  private async readPage(page: number): Promise<TreePage> {
    return new TreePage(await this.read({ page, count: 1 }), page);
  }

  private async read({ page, count }: Extent): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(count * this.pageBytes);
    await this.readFile(bytes, page * this.pageBytes);
    return bytes;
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
