/** A queue whose deleted keys fill the memory several times, beside many idle clients. */
import * as assert from "uvu/assert";
import { KV_OPS_MAX } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import type { Clients } from "./clients.ts";
import { MIB } from "./peak-memory.ts";
import { runPool } from "./pool.ts";
import { untilAccepted } from "./recovery.ts";
import type { Site } from "./site.ts";

const KEY_BYTES = 24;
/** The least memory that such a key takes. */
const KEY_MEMORY_BYTES = KEY_BYTES + 50;
const FILLS = 3;
const CONNECTS_IN_FLIGHT = 8;
const BATCHES_IN_FLIGHT = 2;

export async function checkQueue(site: Site, clients: Clients, idleClients: number): Promise<void> {
  const server = await site.leader();
  await runPool({ count: idleClients, concurrency: CONNECTS_IN_FLIGHT }, () => {
    const stub = clients.stub(server);
    return eventually("a new connection is served", () => stub.status());
  });
  const kv = clients.kv(site.members);
  const keyMemoryBytes = (site.subject.memoryMib * MIB) / 2;
  const count = Math.ceil((FILLS * keyMemoryBytes) / KEY_MEMORY_BYTES / KV_OPS_MAX);
  let longestMs = 0;
  await runPool({ count, concurrency: BATCHES_IN_FLIGHT }, async (batch) => {
    const prefix = `jobs/${batch}/`;
    const beganMs = performance.now();
    await untilAccepted(() => {
      const transaction = kv.txn();
      for (let at = 0; at < KV_OPS_MAX; at++) transaction.put(`${prefix}${at}/`.padEnd(KEY_BYTES, "k"), "v");
      return transaction.commit();
    });
    longestMs = Math.max(longestMs, performance.now() - beganMs);
    assert.is(await kv.deleteRange({ prefix }), KV_OPS_MAX);
  });
  console.log(`  ${count * KV_OPS_MAX} jobs; puts stopped for at most ${(longestMs / 1_000).toFixed(1)} s`);
}
