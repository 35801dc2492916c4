import { test } from "uvu";
import * as assert from "uvu/assert";
import { InterestIndex, type NamedSpans } from "../../../../src/kv/native/node/interest-index.ts";
import {
  IDLE_INTEREST_MS,
  IDLE_INTERESTS_BYTES,
  PURGED_RANGES_PER_POLL,
} from "../../../../src/kv/native/policy.ts";

const KEY = Buffer.from("key");

/** An interest with one range, which contains `KEY`. */
const interest = (name: string, end: Uint8Array = Buffer.from("z")): NamedSpans => ({
  name,
  spans: [{ start: Buffer.from("a"), end }],
});

/** Returns the owners of each indexed interest that contains `KEY`. */
function ownersIn(index: InterestIndex<string>): string[][] {
  const found: string[][] = [];
  index.forEach(KEY, (owners) => found.push([...owners]));
  return found;
}

test("a watcher that returns in time finds its ranges still indexed, and keeps them", () => {
  const index = new InterestIndex<string>();
  index.add(interest("same"), "first");
  index.delete(interest("same"), "first", 0);
  index.poll(IDLE_INTEREST_MS - 1);
  // Without ranges of its own, this interest can be found only through the ranges that were kept.
  index.add({ name: "same", spans: [] }, "second");
  index.poll(10 * IDLE_INTEREST_MS);
  assert.equal(ownersIn(index), [["second"]]);
});

test("an interest stays while it has an owner, and can be added again after it has expired", () => {
  const index = new InterestIndex<string>();
  for (const owner of ["first", "second"]) index.add(interest("same"), owner);
  index.delete(interest("same"), "first", 0);
  index.poll(IDLE_INTEREST_MS);
  assert.equal(ownersIn(index), [["second"]]);
  index.delete(interest("same"), "second", IDLE_INTEREST_MS);
  index.poll(2 * IDLE_INTEREST_MS);
  assert.equal(ownersIn(index), []);
  index.add(interest("same"), "third");
  assert.equal(ownersIn(index), [["third"]]);
});

test("many idle interests are removed a few at a time", () => {
  const index = new InterestIndex<string>();
  const all = Array.from({ length: PURGED_RANGES_PER_POLL + 5 }, (_, at) => interest(String(at)));
  for (const each of all) index.add(each, "owner");
  for (const each of all) index.delete(each, "owner", 0);
  index.poll(IDLE_INTEREST_MS);
  assert.is(ownersIn(index).length, 5);
});

test("a stream of new interests keeps a bounded amount of memory", () => {
  const index = new InterestIndex<string>();
  const end = Buffer.alloc(4_096, "z");
  const fitting = IDLE_INTERESTS_BYTES / end.length;
  for (let at = 0; at < 2 * fitting; at++) {
    index.add(interest(String(at), end), "owner");
    index.delete(interest(String(at), end), "owner", 0);
  }
  assert.ok(ownersIn(index).length < fitting);
});

test.run();
