// Run with: node --test node.test.mjs
import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "sundial-kv/server";

test("a value survives a crash of the leader", async (t) => {
  const cluster = await startCluster({ size: 3 });
  t.after(() => cluster.close());
  const kv = cluster.client();
  await kv.put("greeting", "hello");

  const leader = await cluster.leader();
  await leader.kill();

  const pair = await kv.get("greeting");
  assert.equal(pair?.value.toString(), "hello");
});
