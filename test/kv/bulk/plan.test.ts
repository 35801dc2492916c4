import { test } from "uvu";
import * as assert from "uvu/assert";
import { type BulkClient, StoreReader } from "../../../src/kv/bulk/reading/store-reader.ts";
import { Plan } from "../../../src/kv/bulk/writing/plan.ts";

test("a plan writes each key once, but may move a key away and put another in its place", async () => {
  await using plan = new Plan(new StoreReader({} as BulkClient), 1, { describes: () => true });
  const move = (from: string, to: string): void => {
    const source = { key: Buffer.from(from), modRevision: 1, isMoved: true };
    plan.add({ key: Buffer.from(to), value: Buffer.from("value"), modRevision: undefined, source });
  };
  move("a", "b");
  move("b", "c");
  assert.throws(() => move("d", "c"), /a plan writes each key once/);
  assert.throws(() => move("a", "e"), /a plan writes each key once/);
});

test.run();
