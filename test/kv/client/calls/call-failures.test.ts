import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_GET, KvConsistency } from "../../../../src/kv/gen/kv.ts";
import { codeOf, simulated } from "../stage.ts";

simulated(
  "the cause for an outage's warning is each server's failure, and not an attempt that the deadline cut short",
  async ({ cluster, kv, cutOff }) => {
    await kv.get("k");
    for (const server of cluster.servers) server.crash();
    const causes: string[] = [];
    const onFailure = (cause: string): void => {
      // Each server has refused a connection. From now on, attempts end only at the deadline.
      if (causes.push(cause) === cluster.servers.length) cutOff();
    };
    const args = { key: Buffer.from("k"), revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
    const call = kv.core.delivery(KV_GET, { timeoutMs: 300 }, { onFailure }).carryOut(KV_GET, args);
    assert.is(await codeOf(call), "UNAVAILABLE");
    assert.ok(causes.length > cluster.servers.length);
    for (const { address } of cluster.servers) assert.match(causes.at(-1)!, address);
    assert.not.match(causes.at(-1)!, "no reply within");
  },
);

test.run();
