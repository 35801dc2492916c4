import { test } from "uvu";
import * as assert from "uvu/assert";
import { ChangeFeed } from "../../../src/kv/etcd/change-feed.ts";
import { FEED_KEPT_BYTES } from "../../../src/kv/etcd/policy.ts";
import { EventType } from "../../../src/kv/gen/etcd.ts";
import { keyValue, scriptedEtcd } from "./scripted-etcd.ts";

/** Returns a feed that has received revisions 2 to 9, which together just exceed its memory limit. */
async function overfilledFeed(beforeLast: (feed: ChangeFeed) => void = () => {}): Promise<ChangeFeed> {
  const parts = scriptedEtcd();
  const value = Buffer.alloc(FEED_KEPT_BYTES / 8);
  async function* stream(): AsyncGenerator<object> {
    for (let modRevision = 2; modRevision <= 9; modRevision++) {
      if (modRevision === 9) beforeLast(feed);
      const event = { type: EventType.PUT, kv: keyValue("key", { modRevision, value }), prevKv: [] };
      yield { compactRevision: "0", events: [event] };
    }
    await new Promise(() => {});
  }
  parts.etcd.withFailover = (_call, _kind, attempt) => attempt({ stream } as never, {} as never, 0);
  const feed = new ChangeFeed(parts, 1, false);
  await feed.reach(9, 1_000);
  assert.is(feed.failure, undefined);
  return feed;
}

test("a full feed drops its older revisions, and knows which it still has", async () => {
  const feed = await overfilledFeed();
  assert.equal([feed.after, feed.through], [6, 9]);
  assert.equal(
    [...feed.since(1)].map(({ revision }) => revision),
    [7, 8, 9],
  );
});

test("dropping revisions does not make a feed serve compacted revisions again", async () => {
  const feed = await overfilledFeed((compacted) => {
    compacted.after = 8;
  });
  assert.is(feed.after, 8);
});

test("a cached change keeps no more memory than its own key and value", async () => {
  const parts = scriptedEtcd();
  const kv = keyValue("key", { modRevision: 2, value: Buffer.from("value") });
  async function* stream(): AsyncGenerator<object> {
    yield { compactRevision: "0", events: [{ type: EventType.PUT, kv, prevKv: [] }] };
    await new Promise(() => {});
  }
  parts.etcd.withFailover = (_call, _kind, attempt) => attempt({ stream } as never, {} as never, 0);
  const feed = new ChangeFeed(parts, 1, false);
  await feed.reach(2, 1_000);
  const [revision] = feed.since(2);
  assert.is(revision?.events[0]?.pair.value.buffer.byteLength, kv.length);
});

test.run();
