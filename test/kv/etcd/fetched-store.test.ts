import { test } from "uvu";
import * as assert from "uvu/assert";
import { FetchedStore } from "../../../src/kv/etcd/fetched-store.ts";
import { pairOf } from "../../../src/kv/etcd/pair.ts";
import { EtcdReader } from "../../../src/kv/etcd/reader.ts";
import { KV_LOOKS_MAX, KvStatus } from "../../../src/kv/gen/kv.ts";
import { placeOf } from "../../../src/kv/protocol/lease.ts";
import { TransactionRefusal } from "../../../src/kv/protocol/model/draft.ts";
import { failureOfClass } from "../../support/failure.ts";
import { keyValue, LOCK_LEASE, rangeOf, scriptedEtcd } from "./scripted-etcd.ts";

test("metadata that was not prefetched is read once, and without the value", async () => {
  const keysOnlyFlags: unknown[] = [];
  const parts = scriptedEtcd(({ keysOnly }) => {
    keysOnlyFlags.push(keysOnly);
    return rangeOf([keyValue("key", { modRevision: 7, lease: 5 })]);
  });
  const store = new FetchedStore(new EtcdReader(parts, parts.etcd.newCall()));
  const key = Buffer.from("key");
  assert.equal(await store.compute(() => [store.locate(key).modRevision, store.head(key)?.lease]), [7, "5"]);
  assert.equal(keysOnlyFlags, [true]);
});

test("a deletion that would have to spare too many lock entries is refused", async () => {
  const entryOf = (key: string): Buffer => keyValue(key, { lease: LOCK_LEASE });
  const entries = Array.from({ length: KV_LOOKS_MAX + 2 }, (_, at) =>
    pairOf(entryOf(placeOf(Buffer.from("lock"), at).toString())),
  );
  // A counter without a line feed makes the gateway read each key, instead of the index.
  const parts = scriptedEtcd(({ key }) => rangeOf([entryOf(Buffer.from(key as Uint8Array).toString())]));
  const reader = new EtcdReader(parts, parts.etcd.newCall());
  reader.page = async (_span, { limit }) => ({ pairs: entries.slice(0, limit), more: true });
  const store = new FetchedStore(reader);
  const span = { start: Buffer.from("lock/"), end: Buffer.from("lock0") };
  const { status, message } = await failureOfClass(
    TransactionRefusal,
    store.compute(() => store.keys(span, 1, [], true)),
  );
  assert.is(status, KvStatus.KV_TOO_LARGE);
  assert.is(message, "the deletion would have to spare more than 10000 lock entries; delete smaller ranges");
});

test.run();
