import type { DiskTurn, SpanToLoad } from "../format/record-loader.ts";
import { type LmdbTree, LmdbTreeError } from "./lmdb-trees.ts";
import type { PageReader } from "./page-reader.ts";
import type { Extent, TreePage } from "./tree-page.ts";

/** The names of the databases in the file (`idl/store.x`). */
const RECORDS = "records";
const STATE_ITEMS = "sessions";
/** The number of leaves that a scan reads first. The next batches are larger, unless the values turn out to be large. */
const FIRST_LEAVES = 4;
const LEAVES_MAX = 128;

/** A leaf, and a lower bound for its revisions. */
interface LeafPlace {
  readonly page: number;
  readonly lowest: number;
}

/**
 * Reads the pages that LMDB would read for some records, which leaves them in the page cache. It holds no transaction,
 * so it can meet a page that has been reused. It then rejects, or loads the wrong pages.
 */
export class TreeWalk {
  /** Returns a reader for the latest commit. */
  private readonly reader: () => PageReader;
  private readonly turn: DiskTurn;

  constructor(reader: () => PageReader, turn: DiskTurn) {
    this.reader = reader;
    this.turn = turn;
  }

  /** @param isRemoval whether to load the siblings with which LMDB may merge each page, and only the start of each value */
  async loadRecords(revisions: readonly number[], isRemoval: boolean): Promise<void> {
    const { turn } = this;
    const reader = this.reader();
    const { root, depth } = await reader.database(RECORDS, turn);
    if (depth === 0) return;
    const others: Extent[] = [];
    let pages = revisions.map(() => root);
    for (let level = depth; level > 1; level--) {
      const branches = await this.branches(reader, pages);
      pages = revisions.map((revision, at) => {
        const branch = branches[at]!;
        const node = branch.find(revision);
        if (isRemoval) others.push({ page: branch.childOf(node === 0 ? 1 : node - 1), count: 1 });
        return branch.childOf(node);
      });
    }
    for (const [at, leaf] of (await this.leaves(reader, pages)).entries()) {
      const node = leaf.find(revisions[at]!);
      const value = leaf.revisionOf(node) === revisions[at] ? leaf.overflowOf(node) : undefined;
      if (value !== undefined) others.push(isRemoval ? { ...value, count: 1 } : value);
    }
    if (others.length > 0) await reader.touch(others, turn);
  }

  /** See `RecordLoader.loadSpan`. */
  async loadSpan({ first, last, limitRecords, limitBytes }: SpanToLoad): Promise<number> {
    const values: Extent[] = [];
    let records = 0;
    let bytes = 0;
    let end: number | undefined;
    const add = (leaf: TreePage): void => {
      for (let node = 0; node < leaf.nodeCount && end === undefined; node++) {
        const revision = leaf.revisionOf(node);
        if (revision < first) continue;
        const value = leaf.overflowOf(node);
        if (value !== undefined) values.push(value);
        records += 1;
        bytes += leaf.valueBytesOf(node);
        if (revision >= last || records >= limitRecords || bytes >= limitBytes) end = revision;
      }
    };
    let leavesRead = 0;
    for (let next = first; end === undefined && Number.isFinite(next); ) {
      const doneShare = Math.max(records / limitRecords, bytes / limitBytes);
      const leavesLeft = doneShare === 0 ? FIRST_LEAVES : Math.ceil(leavesRead / doneShare - leavesRead);
      const reader = this.reader();
      const { places, after } = await this.leavesFrom(reader, next);
      const batch = places
        .slice(0, Math.max(1, Math.min(leavesLeft, limitRecords, LEAVES_MAX)))
        .filter(({ lowest }, at) => at === 0 || lowest <= last)
        .map(({ page }) => page);
      for (const leaf of await this.leaves(reader, batch)) add(leaf);
      leavesRead += batch.length;
      const following = places[batch.length]?.lowest ?? after;
      if (following <= next) throw new LmdbTreeError("the keys of a branch are out of order");
      next = following;
    }
    await this.reader().touch(values, this.turn);
    return Math.min(end ?? last, last);
  }

  async loadStateItems(): Promise<void> {
    const reader = this.reader();
    const tree = await reader.database(STATE_ITEMS, this.turn);
    if (tree.depth > 0) await this.loadBelow(reader, [tree.root], tree.depth);
  }

  /** Loads pages of one level of a tree, and all that they point to. */
  private async loadBelow(
    reader: PageReader,
    numbers: readonly number[],
    depth: LmdbTree["depth"],
  ): Promise<void> {
    for (const page of await reader.pages(numbers, this.turn)) {
      const nodes = Array.from({ length: page.nodeCount }, (_, node) => node);
      if (page.isLeaf) {
        const values = nodes.flatMap((node) => page.overflowOf(node) ?? []);
        await reader.touch(values, this.turn);
      } else if (depth > 1) {
        const children = nodes.map((node) => page.childOf(node));
        await this.loadBelow(reader, children, depth - 1);
      }
    }
  }

  /** Finds the leaf for a revision, its later siblings, and the revision at which the leaves after them begin. */
  private async leavesFrom(
    reader: PageReader,
    revision: number,
  ): Promise<{ readonly places: LeafPlace[]; readonly after: number }> {
    const { root, depth } = await reader.database(RECORDS, this.turn);
    let places: LeafPlace[] = depth === 0 ? [] : [{ page: root, lowest: revision }];
    let after = Number.POSITIVE_INFINITY;
    for (let level = depth; level > 1; level--) {
      after = places[1]?.lowest ?? after;
      const branch = (await this.branches(reader, [places[0]!.page]))[0]!;
      const found = branch.find(revision);
      places = [{ page: branch.childOf(found), lowest: revision }];
      for (let node = found + 1; node < branch.nodeCount; node++)
        places.push({ page: branch.childOf(node), lowest: branch.revisionOf(node) });
    }
    return { places, after };
  }

  /** Returns the branch for each number. A number can occur many times. */
  private async branches(reader: PageReader, numbers: readonly number[]): Promise<TreePage[]> {
    const distinct = [...new Set(numbers)];
    const pages = await Promise.all(distinct.map((number) => reader.branch(number, this.turn)));
    if (pages.some(({ isLeaf }) => isLeaf)) throw new LmdbTreeError("a branch has become a leaf");
    return numbers.map((number) => pages[distinct.indexOf(number)]!);
  }

  private async leaves(reader: PageReader, numbers: readonly number[]): Promise<TreePage[]> {
    const pages = await reader.pages(numbers, this.turn);
    if (!pages.every(({ isLeaf }) => isLeaf)) throw new LmdbTreeError("a leaf has become a branch");
    return pages;
  }
}
