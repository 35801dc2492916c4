import type { PlantedBug } from "./planted-bug.ts";

const FOLDER = "src/kv/native/store/removal";

/** Bugs in the plan and the order of a pass. Most need a cold store, whose passes take several commits. */
export const REMOVAL_BUGS: readonly PlantedBug[] = [
  {
    name: "compaction in passes: a batch is not the oldest part of the list",
    file: `${FOLDER}/revision-heap.ts`,
    find: "while (at > 0) {",
    replace: "while (at > 2) {",
    isCold: true,
  },
  {
    name: "compaction in passes: the first commit declares the whole range as cleaned",
    file: `${FOLDER}/history-cleaner.ts`,
    find: "Math.min(batch.next, horizon)",
    replace: "horizon",
    isCold: true,
  },
  {
    name: "compaction in passes: only the last commit declares the gaps",
    file: `${FOLDER}/history-cleaner.ts`,
    find: "{ cleaned, ...gaps }",
    replace: "cleaned === horizon ? { cleaned, ...gaps } : { cleaned }",
    isCold: true,
  },
  {
    name: "compaction in passes: the survivors of the previous pass are forgotten",
    file: `${FOLDER}/cleaning-plan.ts`,
    find: "this.list.add(replaced[at]!);",
    replace: "if (replaced[at]! > this.horizon) this.list.add(replaced[at]!);",
    isCold: true,
  },
  {
    name: "compaction in passes: the walk through the index skips deleted keys",
    file: `${FOLDER}/cleaning-plan.ts`,
    find: "Math.abs(index.changeAt(ref, revision))",
    replace: "index.changeAt(ref, revision)",
    isCold: true,
  },
  {
    name: "compaction in passes: a batch takes the next record off the list",
    file: `${FOLDER}/removal-list.ts`,
    find: "revision >= next",
    replace: "revision > next",
    isCold: true,
  },
  {
    name: "hash marks: a mark follows the hash from which it was taken",
    file: `${FOLDER}/hash-marks.ts`,
    find: "hash: hash.copy()",
    replace: "hash",
  },
  {
    name: "hash marks: the key image saves each hash under the next revision",
    file: "src/kv/native/store/index/key-image.ts",
    find: "({ revision, ...hash.state })",
    replace: "({ revision: revision + 1, ...hash.state })",
  },
];
