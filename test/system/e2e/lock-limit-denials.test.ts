/** What a user without read permission can do with a lock that has a limit. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startSecureHttp } from "../../support/http-cluster.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

test("a write-only HTTP waiter with a limit leaves no entry, with or without an Idempotency-Key", async () => {
  const { cluster, home, root, ann } = await startSecureHttp([]);
  try {
    const grant = ["access", "grant", "user:ann", "write", "drop/"];
    await runKvClient({ addresses: cluster.addresses }, [
      `--certs=${join(home, "root")}`,
      "--timeout=60s",
      ...grant,
    ]);
    const body = { ttlMs: 600_000, waitMs: 1, limit: 2 };
    for (const holder of [root, ann]) assert.is(await holder.outcome("POST locks/drop/l", { body }), "201");
    const headers = { "idempotency-key": "1" };
    assert.is(await ann.outcome("POST locks/drop/l", { body }), "409 CONFLICT");
    assert.is(await ann.outcome("POST locks/drop/l", { body, headers }), "403 DENIED");
    assert.is(await root.outcome("POST locks/drop/l", { body, headers }), "409 CONFLICT");
    assert.is((await root.ask("GET locks/drop/l")).json.queue.length, 2);
  } finally {
    await cluster.stop();
  }
});

test.run();
