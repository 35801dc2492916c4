import type { DiskTurn, SpanToLoad } from "../format/record-loader.ts";
import { LmdbTreeError } from "./lmdb-trees.ts";
import type { PageReader } from "./page-reader.ts";
import type { Branch, Child, Extent, Value } from "./tree-page.ts";

/** The names of the databases in the file (`idl/store.x`). */
const RECORDS = "records";
const STATE_ITEMS = "sessions";
/** The number of leaves that a scan reads first. The next batches are larger, unless the values turn out to be large. */
const FIRST_LEAVES = 4;
const LEAVES_MAX = 128;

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
        const node = branch.positionOf(revision);
        if (isRemoval) others.push({ page: branch.child(node === 0 ? 1 : node - 1).page, count: 1 });
        return branch.child(node).page;
      });
    }
    for (const [at, leaf] of (await reader.leaves(pages, turn)).entries()) {
      const value = leaf.find(({ revision }) => revision === revisions[at])?.overflow;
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
    for (let next = first; end === undefined && Number.isFinite(next); ) {
      const doneShare = Math.max(records / limitRecords, bytes / limitBytes);
      const leavesLeft = doneShare === 0 ? FIRST_LEAVES : Math.ceil(leavesRead / doneShare - leavesRead);
      const reader = this.reader();
      const { leaves, after } = await this.leavesFrom(reader, next);
      const batch = leaves
        .slice(0, Math.max(1, Math.min(leavesLeft, limitRecords, LEAVES_MAX)))
        .filter(({ revision }, at) => at === 0 || revision <= last)
        .map(({ page }) => page);
      for (const leaf of await reader.leaves(batch, this.turn)) add(leaf);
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
      const overflows = (await reader.leaves(pages, turn)).flat().flatMap(({ overflow }) => overflow ?? []);
      await reader.touch(overflows, turn);
      return;
    }
    for (const branch of pages) {
      const children = (await reader.branch(branch, turn)).childrenFrom(0).map(({ page }) => page);
      await this.loadBelow(reader, children, level - 1);
    }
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
