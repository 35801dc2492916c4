import { test } from "uvu";
import * as assert from "uvu/assert";
import { NO_ROW, Rows } from "../../../../src/kv/native/state/rows.ts";
import { SortedRows } from "../../../../src/kv/native/state/sorted-rows.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { SEED } from "../../../support/seeds.ts";

const MAJOR = 0;
const MINOR = 2;
const ROWS_MAX = 4_000;

const MAJORS: Record<string, (step: number, random: () => number) => number> = {
  ascending: (step) => 2 ** 52 + step,
  descending: (step) => 100_000 - step,
  random: (_, random) => Math.floor(random() * 1_000),
  equal: () => 7,
};

for (const [name, majorAt] of Object.entries(MAJORS))
  test(`${name} values stay sorted while the index grows and shrinks, and its memory is reused`, () => {
    const random = seededRandom(SEED);
    const rows = new Rows(4);
    const index = new SortedRows(rows, MAJOR, MINOR);
    const model: { row: number; major: number; minor: number }[] = [];
    let step = 0;
    for (const size of [ROWS_MAX, 300, ROWS_MAX, 2_000, 0, 1]) {
      while (model.length < size) {
        const row = rows.allocate();
        assert.ok(row <= ROWS_MAX);
        const added = { row, major: majorAt(step++, random), minor: Math.floor(random() * 4) * 2 ** 30 };
        rows.setDouble(row, MAJOR, added.major);
        rows.setWord(row, MINOR, added.minor);
        index.add(row);
        model.push(added);
      }
      while (model.length > size) {
        const { row } = model.splice(size === 2_000 ? 700 : Math.floor(random() * model.length), 1)[0]!;
        index.remove(row);
        rows.release(row);
      }
      model.sort((a, b) => a.major - b.major || a.minor - b.minor || a.row - b.row);
      const scanned: number[] = [];
      index.scan(0, 0, (row) => scanned.push(row) > 0);
      assert.equal(
        scanned,
        model.map(({ row }) => row),
      );
      for (const [at, { row, major, minor }] of model.entries()) {
        const isFirst = model[at - 1]?.major !== major || model[at - 1]?.minor !== minor;
        if (isFirst) assert.is(index.firstFrom(major, minor), row);
      }
      assert.is(index.firstFrom(2 ** 53, 0), NO_ROW);
      assert.ok(index["blocks"].length <= 1 + size / 128);
    }
  });

test.run();
