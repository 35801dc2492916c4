/** `kv_client du`, on both engines. `denied-ranges.test.ts` runs it with restricted permissions. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { onBothEngines, type Site } from "./site.ts";

async function du({ engine }: Site, ...args: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runKvClient(engine, ["--timeout=60s", "du", ...args]);
  assert.equal([exitCode, stderr], [0, ""]);
  return stdout;
}

/** Returns the total and then each level, as "NAME KEYS BYTES". */
async function sums(site: Site, ...args: readonly string[]): Promise<string[]> {
  const { keys, bytes, levels } = JSON.parse(await du(site, "--output=json", ...args));
  return [{ level: "total", keys, bytes }, ...levels].map(
    (one) => `${one.level ?? one.levelHex} ${one.keys} ${one.bytes}`,
  );
}

onBothEngines({
  async "du of an empty store prints zeros"(site) {
    assert.match(
      await du(site),
      /^SIZE {2}KEYS {2}LEVEL\n 0 B {5}0 {2}\(total\)\n\nHistory: (0 B, or 0%|unknown)/,
    );
  },

  async "du adds up keys and values by level, largest first"(site) {
    const kv = site.client();
    const sizes = { "a/": 0, "a/x": 10, "b/c/d": 2_000, "b/c/e:f": 100, "b/g": 1, top: 50 };
    for (const [key, size] of Object.entries(sizes)) await kv.put(key, "v".repeat(size));
    assert.equal(await sums(site), ["total 6 2184", "b/ 3 2116", "a/ 2 15"]);
    assert.equal(await sums(site, "--depth=2"), ["total 6 2184", "b/ 3 2116", "b/c/ 2 2112", "a/ 2 15"]);
    assert.equal(await sums(site, "--depth=0"), ["total 6 2184"]);
    assert.equal(await sums(site, "b/"), ["total 3 2116", "b/c/ 2 2112"]);
    assert.equal(await sums(site, "b"), ["total 3 2116", "b/ 3 2116"]);
    assert.equal(await sums(site, "--separator=:"), ["total 6 2184", "b/c/e: 1 107"]);
    assert.equal(await sums(site, "none/"), ["total 0 0"]);
    assert.equal((await du(site)).split("\n").slice(0, 4), [
      "    SIZE  KEYS  LEVEL",
      "2.13 KiB     6  (total)",
      "2.07 KiB     3  b/",
      "    15 B     2  a/",
    ]);
  },

  async "the prefix of du is completed with levels"({ engine }) {
    const line = `kv_client --server=${engine.addresses.join()} du b/c`;
    // Completion gives up quickly on a busy machine.
    await eventually("the level is offered", async () => {
      const { stdout } = await runKvClient(engine, ["__complete", "--", line]);
      return stdout === "words\nb/c/\n" || undefined;
    });
  },

  async "du escapes binary levels, and rejects bad options"(site) {
    await site.client().put(Buffer.from("\xff\x1b/k", "latin1"), "");
    assert.match(await du(site), "  \\xff\\x1b/\n");
    assert.equal(await sums(site, "--hex", "ff"), ["total 1 4", "ff1b2f 1 4"]);
    for (const option of ["--depth=-1", "--depth=x", "--separator=ab", "--separator="])
      assert.is((await runKvClient(site.engine, ["du", option])).exitCode, 2, option);
  },

  async "du reports the history's share of the whole store, or that it is unknown"(site) {
    const kv = site.client();
    for (let writes = 0; writes < 4; writes++) await kv.put("rewritten", "v".repeat(500_000));
    const { store } = JSON.parse(await du(site, "a/", "--output=json"));
    const text = await du(site, "a/");
    if (!(await kv.cluster.recordsStamps())) {
      assert.is(store, null);
      return assert.match(text, "History: unknown");
    }
    const { quotaBytes, historyBytes } = await kv.settings();
    assert.equal([store.currentBytes, store.historyBytes], [quotaBytes.used, historyBytes.used]);
    assert.is(store.historyShare.toFixed(2), "0.75");
    assert.match(text, "History: 1.43 MiB, or 75% of the whole store's 1.91 MiB\n");
  },

  async "du downloads no values, and counts each key once across a compaction"(site) {
    const kv = site.client();
    for (let first = 1_000; first < 3_500; first += 100) {
      const txn = kv.txn();
      for (let number = first; number < first + 100; number++) txn.put(`many/${number}`, "v");
      await txn.commit();
    }
    const { entries } = KvClient.prototype;
    let listings = 0;
    KvClient.prototype.entries = async function* (this: KvClient, options) {
      listings += 1;
      for await (const page of entries.call(this, options)) {
        assert.ok(page.entries.every(({ value }) => value.length === 0));
        yield page;
        await kv.compact((await kv.put("other", "")).revision);
      }
    };
    try {
      assert.equal(await sums(site, "many"), ["total 2500 25000", "many/ 2500 25000"]);
    } finally {
      KvClient.prototype.entries = entries;
    }
    assert.ok(listings >= 3);
  },
});

test.run();
