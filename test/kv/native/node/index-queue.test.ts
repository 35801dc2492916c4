import { test } from "uvu";
import * as assert from "uvu/assert";
import { IndexQueue } from "../../../../src/kv/native/node/index-queue.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { firstSeed } from "../../../support/seeds.ts";

test("IndexQueue holds what a Map would: with gaps, with items that go out of turn, and after it was empty", () => {
  const seed = firstSeed(1);
  const random = seededRandom(seed);
  const [queue, map] = [new IndexQueue<string>(), new Map<number, string>()];
  const remove = (index: number) => {
    assert.is(queue.delete(index), map.get(index), `seed ${seed}`);
    map.delete(index);
  };
  for (const first of [50_000, 7]) {
    for (let index = first; index < first + 20_000; index++) {
      if (random() < 0.8) queue.set(index, map.set(index, `${index}`).get(index)!);
      remove(index - 100);
      if (random() < 0.2) remove(index + 10 - Math.floor(random() * 200));
    }
    assert.equal([queue.size, ...queue], [map.size, ...map]);
    for (const [index] of queue) remove(index);
    assert.is(map.size, 0);
  }
});

test.run();
