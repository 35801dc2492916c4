import { test } from "uvu";
import * as assert from "uvu/assert";
import { ChangeBacklog } from "../../../../src/kv/client/recipes/change-backlog.ts";
import { json } from "../../../../src/kv/index.ts";
import { codeOf, simulated } from "../stage.ts";

simulated("changing a result does not change the cache", async ({ kv }) => {
  await kv.put("c/k", "[1]");
  const bytes = await kv.cache({ prefix: "c/" });
  const lists = await kv.namespace("c/", { codec: json<number[]>() }).cache();
  bytes.get("c/k")!.value.fill(0);
  bytes.entries()[0]!.key.fill(0);
  lists.get("k")!.value.push(2);
  assert.equal(
    bytes.entries().map(({ key, value }) => `${key}=${value}`),
    ["c/k=[1]"],
  );
  assert.equal(lists.get("k")!.value, [1]);
});

simulated("a key outside the cached range is an error, and not a missing key", async ({ kv }) => {
  const cache = await kv.namespace("n/").cache({ start: "b", end: "d" });
  for (const key of ["b", "c/missing"]) assert.is(cache.get(key), undefined);
  for (const key of ["a", "d", "n/b"]) assert.throws(() => cache.get(key), /outside the cached range/);
  assert.is((await kv.cache()).get("anything"), undefined);
});

simulated(
  "waitFor is prompt on a quiet prefix, and overlapping polls report each revision once",
  async ({ kv }) => {
    const cache = await kv.cache({ prefix: "c/" });
    const changes = cache.changes();
    await changes.next();
    const revisions = [];
    for (let round = 0; round < 10; round++) {
      await cache.waitFor((await kv.put("other", "")).revision, { timeoutMs: 500 });
      const { revision } = round % 2 === 0 ? await kv.put("c/k", "v") : (await kv.delete("c/k"))!;
      await cache.waitFor(revision);
      assert.is(cache.entries().length, 1 - (round % 2));
      revisions.push(revision);
    }
    for (const revision of revisions) assert.is((await changes.next()).value?.revision, revision);
    assert.is(await codeOf(cache.waitFor(cache.revision + 1, { timeoutMs: 500 })), "UNAVAILABLE");
    const last = changes.next();
    await kv.shutdown();
    assert.ok((await last).done);
    assert.throws(() => cache.get("c/k"), /closed/);
  },
);

simulated(
  "a reload of several pages appears at once, with its deletions",
  async ({ cluster, kv, other, sleep, cutOff }) => {
    const fill = (value: string): Promise<unknown> =>
      Promise.all(Array.from({ length: 1_100 }, (_, at) => other.put(`c/${at}`, value)));
    await fill("old");
    const cache = await kv.cache({ prefix: "c/" });
    const changes = cache.changes();
    await changes.next();
    cutOff();
    await sleep(8_000);
    assert.not.ok(cache.isCurrent);
    await fill("new");
    await other.compact((await other.delete("c/5"))!.revision);
    cluster.network.heal();
    while (!cache.isCurrent) {
      assert.is(`${cache.get("c/0")?.value} ${cache.get("c/999")?.value}`, "old old");
      await sleep(0.5);
    }
    const reported = (await changes.next()).value!.changes;
    assert.equal([reported.length, cache.entries().length], [1_100, 1_099]);
    assert.equal(
      reported.filter(({ kind }) => kind === "delete").map(({ key }) => String(key)),
      ["c/5"],
    );
  },
);

simulated(
  "a lagging server neither takes a cache backwards nor makes it current",
  async ({ cluster, kv, other, sleep }) => {
    const lagging = cluster.followers()[0]!.address;
    const others = cluster.servers.map(({ address }) => address).filter((address) => address !== lagging);
    await other.put("k", "old");
    cluster.network.part([lagging], others);
    const { revision } = await other.put("k", "new");
    const cache = await kv.cache();
    cluster.network.part(["kv"], others);
    await sleep(25_000);
    assert.equal([String(cache.get("k")?.value), cache.revision, cache.isCurrent], ["new", revision, false]);
    cluster.network.heal();
    await sleep(8_000);
    assert.ok(cache.isCurrent);
  },
);

simulated("without onError, an invalid value is a warning that does not quote it", async ({ kv, other }) => {
  const warnings: string[] = [];
  kv.core.world.warn = (message, code) => void warnings.push(`${code}: ${message}`);
  await other.put("c/k", "1");
  const cache = await kv.namespace("c/", { codec: json<number>() }).cache();
  await cache.waitFor((await other.put("c/k", "secret")).revision);
  assert.equal(
    cache.entries().map(({ keyText, value }) => [keyText, value]),
    [["k", 1]],
  );
  assert.match(warnings.join("\n"), /^SUNDIAL_INVALID_VALUE: .*"c\/k".*$/);
  assert.not.match(warnings[0]!, "secret");
});

test("a slow consumer's backlog stays bounded while keys come and go", () => {
  const backlog = new ChangeBacklog();
  const value = "v".repeat(100_000);
  const pair = (key: number) => ({
    key: String(key),
    value,
    createRevision: 0,
    modRevision: 0,
    keyVersion: 0,
  });
  for (let key = 1; key <= 1_000; key++)
    backlog.add(key, [
      { kind: "put", pair: pair(key), isNew: true },
      { kind: "delete", pair: pair(key - 1), isNew: false },
    ]);
  const keys = new Set(["0"]);
  let count = 0;
  for (let batch = backlog.take(); batch !== undefined; batch = backlog.take()) {
    count += batch.changes.size;
    for (const [key, { kind }] of batch.changes) keys[kind === "put" ? "add" : "delete"](key);
  }
  assert.equal([...keys], ["1000"]);
  assert.ok(count < 100);
});

simulated("closing a cache ends a waitFor whose request is in flight", async ({ kv, sleep, cutOff }) => {
  const cache = await kv.cache();
  cutOff();
  const code = codeOf(cache.waitFor(cache.revision + 1));
  await sleep(100);
  cache.close();
  assert.is(await code, "ABORTED");
});

test.run();
