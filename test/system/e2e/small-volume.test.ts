/** The disk thresholds leave room for a store on a small volume. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvRefusedError } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { seatsFrom9001, withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { SmallDisk } from "../../support/small-disk.ts";

const lack = enterNamespaces();

testThatNeeds(lack, "a store on 32 MiB is healthy when empty, and deletes when full", async () => {
  const disk = SmallDisk.mount(scratchDirectory(), 32);
  await withCluster({ seats: seatsFrom9001(1, disk.path) }, async (cluster) => {
    const kv = cluster.client({ timeoutMs: 60_000 });
    await kv.put("first", "value");
    await eventually(
      "it is healthy",
      async () => (await cluster.kvClient("status", "--check")).code === 0 || undefined,
    );
    let written = 0;
    const fill = async (): Promise<void> => {
      for (; ; written++) await kv.put(`big/${written}`, Buffer.alloc(100_000));
    };
    const { code, message } = await failureOfClass(KvRefusedError, fill());
    assert.is(code, "NO_SPACE");
    assert.match(message, /kv_client du.*--disk-reserve-mib/);
    assert.ok(written >= 40, `${written} values`);
    assert.is(await kv.deleteRange({ prefix: "big/" }), written);
  }).finally(() => disk.unmount());
});

testThatNeeds(
  lack,
  "a store on 32 MiB that its history has filled accepts puts again after each compaction",
  async () => {
    const disk = SmallDisk.mount(scratchDirectory(), 32);
    await withCluster({ seats: seatsFrom9001(1, disk.path) }, async (cluster) => {
      const kv = cluster.client({ timeoutMs: 60_000 });
      let revision = 0;
      let written = 0;
      const put = async (): Promise<number> => {
        ({ revision } = await kv.put("state", Buffer.alloc(100_000)));
        return ++written;
      };
      const fill = async (): Promise<void> => {
        for (;;) await put();
      };
      const { message } = await failureOfClass(KvRefusedError, fill());
      assert.match(message, /the history takes most.*history-size/);
      // 20 MB need several segments of the log.
      while (written < 200) {
        await kv.compact(revision);
        await eventually("a put is accepted", () => put().catch(() => undefined), 60_000);
        await failureOfClass(KvRefusedError, fill());
      }
    }).finally(() => disk.unmount());
  },
);

test.run();
