import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvRefusedError } from "../../../../src/kv/client/errors.ts";
import { KvClient } from "../../../../src/kv/client/kv-client.ts";
import { FakeCluster } from "../../../support/fake-kv-server.ts";

async function withKeys(run: (kv: KvClient, cluster: FakeCluster) => Promise<void>): Promise<void> {
  const cluster = new FakeCluster(1);
  const kv = new KvClient({ servers: cluster.addresses, transport: cluster.transport });
  try {
    for (const key of ["a", "dir/", "dir/b", "dir/c/d", "z"]) await kv.put(key, `${key}!`);
    await run(kv, cluster);
  } finally {
    kv.close();
  }
}

test("entries say whether they are levels, also where a key ends with the separator", async () => {
  await withKeys(async (kv) => {
    const names: string[] = [];
    for await (const { entries } of kv.list({ prefix: "dir/", separator: "/" }))
      for (const { key, isLevel } of entries) names.push(`${key} ${isLevel}`);
    assert.equal(names, ["dir/ false", "dir/b false", "dir/c/ true"]);
  });
});

test("an answer without any entry is not the end, as long as the server names the next key", async () => {
  await withKeys(async (kv, cluster) => {
    const server = cluster.servers[0]!;
    const { listData } = server;
    server.listData = async function (args) {
      const res = await listData.call(this, args);
      const { result } = res;
      // As one that ran out of time before it found anything.
      if (args.from.length > 0 || result.status !== 0) return res;
      const ok = {
        ...result.ok,
        pairs: [],
        keys: [],
        count: 0,
        next: Buffer.from(args.backwards ? "z" : "a"),
      };
      return { ...res, result: { ...result, ok } };
    };
    const { pairs } = await kv.range({ reverse: true, limit: 2 });
    assert.equal(
      pairs.map(({ key }) => key.toString()),
      ["z", "dir/c/d"],
    );
    assert.is(await kv.count(), 5);
  });
});

test("a list whose revision is compacted before its end fails, unless it may go on as of now", async () => {
  await withKeys(async (kv, cluster) => {
    const server = cluster.servers[0]!;
    server.pageSize = 3;
    const keysOf = async (acrossCompaction: boolean): Promise<number[]> => {
      const revisions: number[] = [];
      for await (const { entries, revision } of kv.list({ acrossCompaction })) {
        revisions.push(...entries.map(() => revision));
        await kv.put("a", "again");
        await kv.compact(server.store.revision);
      }
      return revisions;
    };
    assert.equal(await keysOf(true), [5, 5, 5, 6, 6]);
    try {
      await keysOf(false);
      assert.unreachable();
    } catch (error) {
      assert.instance(error, KvRefusedError);
      assert.is((error as KvRefusedError).code, "COMPACTED");
    }
  });
});

test("options that make no sense are a RangeError", async () => {
  await withKeys(async (kv) => {
    for (const options of [
      { separator: "//" },
      { separator: "" },
      { limit: 0 },
      { prefix: "a", start: "b" },
    ]) {
      try {
        await kv.list(options).next();
        assert.unreachable();
      } catch (error) {
        assert.instance(error, RangeError);
      }
    }
  });
});

test.run();
