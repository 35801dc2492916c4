import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeyIndex } from "../../../../../src/kv/native/store/index/key-index.ts";
import { seededRandom } from "../../../../support/seeded-random.ts";
import { SEED } from "../../../../support/seeds.ts";

const KEYS = 3_000;
const FIRST_KEY = new Uint8Array(0);

test("the block of a changed key is visited, after blocks were loaded, split, joined and dropped (seed 1)", () => {
  const random = seededRandom(SEED);
  const index = new KeyIndex();
  const keyAt = (at: number): Buffer => Buffer.from(`k${1_000 + at}`);
  const stateOf = (recordRevision: number, keyVersion: number) => ({
    recordRevision,
    behind: 0,
    createRevision: 1,
    keyVersion,
    recordBytes: 64,
  });
  const loaded = Array.from({ length: KEYS / 2 }, (_, at) =>
    index.entries.add(keyAt(2 * at), stateOf(at + 1, 1)),
  );
  index.adopt(Uint32Array.from(loaded));
  for (const deletedShare of [0, 0.95, 0.95, 0, 0])
    for (let count = 0; count < 2 * KEYS; count++) {
      const key = keyAt(Math.floor(random() * KEYS));
      const revision = index.revision + 1;
      index.change(key, index.find(key), stateOf(revision, random() < deletedShare ? 0 : 1));
      if (count % 10 !== 0) continue;
      const visited: number[] = [];
      index.walkChangedBack(FIRST_KEY, undefined, revision - 1, (ref) => visited.push(ref) > 0);
      assert.ok(visited.includes(index.find(key)) && visited.length <= 512, `revision ${revision}`);
    }
});

test.run();
