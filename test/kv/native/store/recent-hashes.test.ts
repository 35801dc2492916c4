import { test } from "uvu";
import * as assert from "uvu/assert";
import { RecentHashes } from "../../../../src/kv/native/store/recent-hashes.ts";

const KEPT = 16_384;

test("the hashes of the latest revisions are known, and of no others", () => {
  const hashes = new RecentHashes();
  assert.equal([hashes.latest, hashes.at(0)], [undefined, undefined]);
  for (let revision = 5; revision <= 5 + KEPT; revision++) hashes.note(revision, 10 * revision);
  assert.is(hashes.latest, 5 + KEPT);
  assert.equal(
    [4, 5, 6, 5 + KEPT, 6 + KEPT].map((revision) => hashes.at(revision)),
    [undefined, undefined, 60, 10 * (5 + KEPT), undefined],
  );
});

test("after a leap nothing is known of what was before, and of what was left out", () => {
  const hashes = new RecentHashes();
  hashes.note(1, 10);
  hashes.note(2, 20);
  hashes.forget();
  assert.equal([hashes.latest, hashes.at(2)], [undefined, undefined]);
  hashes.note(9, 90);
  assert.equal([hashes.latest, hashes.at(2), hashes.at(8), hashes.at(9)], [9, undefined, undefined, 90]);
});

test.run();
