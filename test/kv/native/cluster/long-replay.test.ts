import { test } from "uvu";
import * as assert from "uvu/assert";
import { APPLY_SLICE_BYTES } from "../../../../src/kv/native/policy.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const BACKLOG_BYTES = 2 << 20;
const VALUE = "x".repeat(50_000);
const PUTS = 160;

test("a server that starts with a long unapplied log keeps its backlog within the limit", async () => {
  const cluster = await SimulatedCluster.start({ servers: 1, log: { segmentBytes: 1 << 18 } });
  const server = await cluster.elect();
  server.checkpointDelayMs = 600_000;
  const client = cluster.client();
  for (let count = 0; count < PUTS; count++)
    await cluster.complete(client.callPut(server.id, "k", VALUE), "put");
  server.crash();

  server.backlogLimitBytes = BACKLOG_BYTES;
  server.checkpointDelayMs = 500;
  await cluster.startServer(server);
  let largestBytes = 0;
  await cluster.until(() => {
    largestBytes = Math.max(largestBytes, server.machine.store.uncheckpointedBytes);
    return server.machine.revision === PUTS;
  }, "the log is applied");

  assert.ok(largestBytes >= BACKLOG_BYTES, `${largestBytes} bytes`);
  assert.ok(largestBytes < BACKLOG_BYTES + 2 * APPLY_SLICE_BYTES, `${largestBytes} bytes`);
});

test.run();
