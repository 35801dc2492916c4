// Run with: npx vitest run vitest.spec.mjs
import { KvConflictError } from "sundial-kv";
import { startCluster } from "sundial-kv/server";
import { afterAll, beforeAll, expect, test } from "vitest";

// Vitest's default timeouts can be too short on a busy machine.
const TIMEOUT_MS = 60_000;

let cluster;

beforeAll(async () => {
  cluster = await startCluster({ size: 3 });
}, TIMEOUT_MS);

afterAll(() => cluster?.close());

test("a seat can be booked only once", { timeout: TIMEOUT_MS }, async () => {
  const kv = cluster.client();
  await kv.put("seats/12A", "alice", { ifAbsent: true });

  await expect(kv.put("seats/12A", "bob", { ifAbsent: true })).rejects.toThrow(KvConflictError);
});

test("a restarted server has the writes that it missed", { timeout: TIMEOUT_MS }, async () => {
  const [server] = cluster.servers;
  await server.stop();
  await cluster.client().put("seats/14C", "carol");

  await server.restart();

  const pair = await server.client().get("seats/14C");
  expect(pair?.value.toString()).toBe("carol");
});
