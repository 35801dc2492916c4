import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeptListings } from "../../../src/kv/etcd/kept-listings.ts";
import { LISTING_ITEMS_MAX, LISTING_KEPT_MS } from "../../../src/kv/etcd/policy.ts";
import { scriptedEtcd } from "./scripted-etcd.ts";

test("a list is kept until some seconds after its last page", async () => {
  const { etcd, time } = scriptedEtcd();
  const listings = new KeptListings<string>(etcd.clock);
  for (let page = 0; page < 3; page++) {
    listings.keep("name", "list");
    await time.advance(LISTING_KEPT_MS - 1);
    assert.is(listings.get("name"), "list");
  }
  await time.advance(2);
  assert.is(listings.get("name"), undefined);
});

test("the least recently used lists make room, and the latest is kept whatever its size", () => {
  const listings = new KeptListings<{ length: number }>(scriptedEtcd().etcd.clock);
  const kept = (): string[] => ["a", "b", "c", "huge"].filter((name) => listings.get(name) !== undefined);
  for (const name of ["a", "b", "a", "c"]) listings.keep(name, { length: LISTING_ITEMS_MAX / 2 });
  assert.equal(kept(), ["a", "c"]);
  listings.keep("huge", { length: LISTING_ITEMS_MAX + 1 });
  assert.equal(kept(), ["huge"]);
});

test.run();
