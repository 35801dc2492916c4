/** How the check of a store's file reads the disk. `lmdb-file.test.ts` tests it against damaged files of LMDB itself. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { allAtOnce } from "../../../../../src/base/steps.ts";
import { LmdbTrees, PAGE_HEADER_BYTES } from "../../../../../src/kv/native/store/lmdb/lmdb-trees.ts";

const PAGE_BYTES = 4096;
const NODE_BYTES = 32;
const KIND = { branch: 1, leaf: 2, overflow: 4 };
const BIG_DATA = 1;
const ROOT = 2;
const LEAVES = 100;

/** A tree whose leaves and values lie in mixed order, as they do after pages were reused. Each leaf has one value. */
class ScatteredTree {
  readonly file: Buffer;
  /** The first page of each value. Some lie before their leaves, and some after them. */
  readonly values: number[] = [];

  constructor(valuePages: number) {
    const slotAt = (slot: number): number => ROOT + 1 + slot * (1 + valuePages);
    this.file = Buffer.alloc(slotAt(LEAVES) * PAGE_BYTES);
    for (const [index, child] of this.addNodes(ROOT, KIND.branch, LEAVES).entries()) {
      const leaf = slotAt((index * 37) % LEAVES);
      const value = slotAt((index * 61) % LEAVES) + 1;
      child.writeUInt32LE(leaf);
      const node = this.addNodes(leaf, KIND.leaf, 1)[0]!;
      node.writeUInt32LE(valuePages * PAGE_BYTES - PAGE_HEADER_BYTES);
      node.writeUInt16LE(BIG_DATA, 4);
      node.writeUInt32LE(value, 8);
      this.addPage(value, KIND.overflow).writeUInt32LE(valuePages, 20);
      this.values.push(value);
    }
  }

  /** Checks the tree, and returns the size of each read. */
  check(): number[] {
    const reads: number[] = [];
    const about = { pageBytes: PAGE_BYTES, sizeBytes: this.file.length, transaction: 1 };
    const trees = new LmdbTrees(about, (target, at) => {
      reads.push(target.length);
      return this.file.copy(target, 0, at);
    });
    allAtOnce(trees.check({ depth: 2, entries: LEAVES, root: ROOT }, "the tree"));
    return reads;
  }

  private addPage(number: number, kind: number): Buffer {
    const page = this.file.subarray(number * PAGE_BYTES);
    page.writeUInt32LE(number);
    page.writeUInt16LE(kind, 18);
    return page;
  }

  private addNodes(number: number, kind: number, count: number): Buffer[] {
    const page = this.addPage(number, kind);
    const upper = PAGE_BYTES - PAGE_HEADER_BYTES - count * NODE_BYTES;
    page.writeUInt16LE(2 * count, 20);
    page.writeUInt16LE(upper, 22);
    return Array.from({ length: count }, (_, index) => {
      const at = upper + index * NODE_BYTES;
      page.writeUInt16LE(at, PAGE_HEADER_BYTES + 2 * index);
      return page.subarray(PAGE_HEADER_BYTES + at);
    });
  }
}

test("scattered pages are checked in a few large reads", () => {
  const reads = new ScatteredTree(2).check();
  assert.ok(reads.length <= LEAVES / 2, `${reads.length} reads for ${2 * LEAVES} pages`);
});

test("only the first page of a large value is read", () => {
  const bytes = new ScatteredTree(16).check().reduce((sum, size) => sum + size);
  assert.is(bytes, (1 + 2 * LEAVES) * PAGE_BYTES);
});

test("a damaged value is found, whether it lies before or after its leaf", () => {
  const tree = new ScatteredTree(2);
  for (const value of tree.values) {
    const countAt = value * PAGE_BYTES + 20;
    tree.file.writeUInt32LE(3, countAt);
    assert.throws(() => tree.check(), new RegExp(`page ${value} has the wrong overflow page count`));
    tree.file.writeUInt32LE(2, countAt);
  }
});

test.run();
