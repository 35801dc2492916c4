import type { DiskTurn, SpanToLoad } from "../format/record-loader.ts";
import { type LmdbTree, LmdbTreeError } from "./lmdb-trees.ts";
import type { PageReader } from "./page-reader.ts";
import { type Branch, type Child, type Extent, parseLeaf, parseOverflows, type Value } from "./tree-page.ts";

/** The names of the databases in the file (`idl/store.x`). */
const RECORDS = "records";
const STATE_ITEMS = "sessions";
/** The number of leaves that a scan reads first. The next batches are larger, unless the values turn out to be large. */
const FIRST_LEAVES = 4;
const LEAVES_MAX = 128;
/** The pages that are loaded for one removal. Checkpoints wait meanwhile, and each page may need a read of its own. */
const REMOVAL_PAGES_MAX = 256;

function valueIn(leaf: readonly Value[], revision: number): Value | undefined {
  return leaf.find((value) => value.revision === revision);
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

  async loadRecords(revisions: readonly number[]): Promise<void> {
    const { turn } = this;
    const reader = this.reader();
    const { root, depth } = await reader.database(RECORDS, turn);
    if (depth === 0) return;
    let pages = revisions.map(() => root);
    for (let level = depth; level > 1; level--) {
      const branches = await this.branches(reader, pages);
      pages = branches.map((branch, at) => branch.child(branch.positionOf(revisions[at]!)).page);
    }
    const leaves = await reader.leaves(pages, parseOverflows, turn);
    const values = leaves.flatMap((leaf, at) => valueIn(leaf, revisions[at]!)?.overflow ?? []);
    if (values.length > 0) await reader.touch(values, turn);
  }

  /** See `RecordLoader.loadForRemoval`. */
  async loadForRemoval(revisions: readonly number[], limitBytes: number): Promise<number> {
    const { turn } = this;
    const reader = this.reader();
    const tree = await reader.database(RECORDS, turn);
    if (tree.depth === 0) return revisions.length;
    /** The leaf of each record, and all pages that the commit may read. */
    const leafPages: number[] = [];
    const pages = new Set<number>();
    while (leafPages.length < revisions.length && pages.size < REMOVAL_PAGES_MAX) {
      const { page, after } = await this.descendForRemoval(reader, tree, revisions[leafPages.length]!, pages);
      do leafPages.push(page);
      while (leafPages.length < revisions.length && revisions[leafPages.length]! < after);
    }
    const leaves = await reader.leaves(leafPages, parseOverflows, turn, [...pages]);
    const values: Extent[] = [];
    let count = 0;
    for (
      let bytes = 0;
      count < leaves.length && bytes < limitBytes && values.length < REMOVAL_PAGES_MAX;
      count++
    ) {
      const value = valueIn(leaves[count]!, revisions[count]!);
      bytes += value?.bytes ?? 0;
      if (value?.overflow !== undefined) values.push(value.overflow);
    }
    await reader.touch(values, turn);
    return count;
  }

  /** See `RecordLoader.loadSpan`. */
  async loadSpan({ first, last, limitRecords, limitBytes }: SpanToLoad): Promise<number> {
    const values: Extent[] = [];
    let records = 0;
    let bytes = 0;
    let end: number | undefined;
    const add = (leaf: readonly Value[]): void => {
      for (const { revision, overflow, bytes: valueBytes } of leaf) {
        if (revision < first || end !== undefined) continue;
        if (overflow !== undefined) values.push(overflow);
        records += 1;
        bytes += valueBytes;
        if (revision >= last || records >= limitRecords || bytes >= limitBytes) end = revision;
      }
    };
    let leavesRead = 0;
    for (let next = first; end === undefined && Number.isFinite(next);) {
      const doneShare = Math.max(records / limitRecords, bytes / limitBytes);
      const leavesLeft = doneShare === 0 ? FIRST_LEAVES : Math.ceil(leavesRead / doneShare - leavesRead);
      const reader = this.reader();
      const { leaves, after } = await this.leavesFrom(reader, next);
      const batch = leaves
        .slice(0, Math.max(1, Math.min(leavesLeft, limitRecords, LEAVES_MAX)))
        .filter(({ revision }, at) => at === 0 || revision <= last)
        .map(({ page }) => page);
      for (const leaf of await reader.leaves(batch, parseLeaf, this.turn)) add(leaf);
      leavesRead += batch.length;
      const following = leaves[batch.length]?.revision ?? after;
      if (following <= next) throw new LmdbTreeError("the keys of a branch are out of order");
      next = following;
    }
    await this.reader().touch(values, this.turn);
    return Math.min(end ?? last, last);
  }

  async loadStateItems(): Promise<void> {
    const reader = this.reader();
    const { root, depth } = await reader.database(STATE_ITEMS, this.turn);
    if (depth > 0) await this.loadBelow(reader, [root], depth);
  }

  /** Loads pages of one level of a tree, and all that they point to. Leaves have level 1. */
  private async loadBelow(reader: PageReader, pages: readonly number[], level: number): Promise<void> {
    const { turn } = this;
    if (level === 1) {
      const overflows = (await reader.leaves(pages, parseOverflows, turn))
        .flat()
        .flatMap(({ overflow }) => overflow ?? []);
      await reader.touch(overflows, turn);
      return;
    }
    for (const branch of pages) {
      const children = (await reader.branch(branch, turn)).childrenFrom(0).map(({ page }) => page);
      await this.loadBelow(reader, children, level - 1);
    }
  }

  /**
   * Finds the leaf for a revision, and the revision at which the next leaf begins.
   * @param pages receives the leaf, and the siblings with which LMDB may merge it and its branches
   */
  private async descendForRemoval(
    reader: PageReader,
    { root, depth }: LmdbTree,
    revision: number,
    pages: Set<number>,
  ): Promise<{ readonly page: number; readonly after: number }> {
    let page = root;
    let after = Number.POSITIVE_INFINITY;
    for (let level = depth; level > 1; level--) {
      const branch = await reader.branch(page, this.turn);
      const position = branch.positionOf(revision);
      if (position > 0) pages.add(branch.child(position - 1).page);
      if (position + 1 < branch.count) {
        const next = branch.child(position + 1);
        after = next.revision;
        // A page is merged with the next if it is the first of its branch, which it can become during the commit.
        if (position === 0 || pages.has(branch.child(0).page)) pages.add(next.page);
      }
      page = branch.child(position).page;
    }
    pages.add(page);
    return { page, after };
  }

  /** Finds the leaf for a revision, its later siblings, and the revision at which the leaves after them begin. */
  private async leavesFrom(
    reader: PageReader,
    revision: number,
  ): Promise<{ readonly leaves: readonly Child[]; readonly after: number }> {
    const { root, depth } = await reader.database(RECORDS, this.turn);
    let siblings: readonly Child[] = depth === 0 ? [] : [{ page: root, revision }];
    let after = Number.POSITIVE_INFINITY;
    for (let level = depth; level > 1; level--) {
      after = siblings[1]?.revision ?? after;
      const branch = await reader.branch(siblings[0]!.page, this.turn);
      siblings = branch.childrenFrom(branch.positionOf(revision));
    }
    return { leaves: siblings, after };
  }

  /** Returns the branch for each number. A number can occur many times. */
  private async branches(reader: PageReader, numbers: readonly number[]): Promise<Branch[]> {
    const distinct = [...new Set(numbers)];
    const branches = await Promise.all(distinct.map((number) => reader.branch(number, this.turn)));
    return numbers.map((number) => branches[distinct.indexOf(number)]!);
  }
}
