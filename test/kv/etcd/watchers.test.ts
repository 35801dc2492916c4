import { test } from "uvu";
import * as assert from "uvu/assert";
import { Refused, timedOut } from "../../../src/kv/etcd/errors.ts";
import { Waits } from "../../../src/kv/etcd/waits.ts";
import { EtcdWatchers } from "../../../src/kv/etcd/watchers.ts";
import { WatcherSlots } from "../../../src/kv/front/watcher-slots.ts";
import { callContext } from "../../support/call-context.ts";
import { failureOfClass } from "../../support/failure.ts";
import { scriptedEtcd } from "./scripted-etcd.ts";

test("a stalled watch behind a proxy writes the progress key again only if the write has failed", async () => {
  const parts = scriptedEtcd();
  const { etcd, time } = parts;
  Object.defineProperty(etcd, "hasProxy", { value: true });
  let writes = 0;
  etcd.ask = async () => {
    if (++writes === 1) throw timedOut("etcd");
    return {} as never;
  };
  const watchers = new EtcdWatchers(parts, new Waits(new WatcherSlots(10)), 1_000);
  const spans = [{ start: Buffer.from("a"), end: Buffer.from("b") }];
  const args = { cluster: 0, from: 2, spans, flags: 0, waitMs: 0, gatherMs: 0 };
  for (const expectedWrites of [1, 2, 2]) {
    const watching = watchers.watch(args, etcd.newCall(), callContext());
    await time.complete(failureOfClass(Refused, watching), 10_000, "the watch times out");
    assert.is(writes, expectedWrites);
  }
});

test.run();
