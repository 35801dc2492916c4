// test-computes
/** The history of a cold store stays bounded if clients write faster than the disk lets a server remove it (ADR 60). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { FEATURE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

const MIB = 2 ** 20;
const VALUE = Buffer.alloc(MIB / 4);
const PAUSE_MS = 50;
const WRITTEN_MIB = 90;

test("a writer is slowed down while a cold store is behind with its history, and no longer afterwards", async () => {
  const cluster = await SimulatedCluster.start({
    servers: 1,
    level: FEATURE_LEVEL,
    log: { segmentBytes: 4 * MIB },
    coldStore: { loadMs: 900, switchChance: 0 },
  });
  const leader = await cluster.elect();
  const { store } = leader.machine;
  const kv = cluster.kvClient(cluster.random, { servers: [leader.address] });
  await cluster.complete(kv.changeSettings({ historyBytes: 8 * MIB }), "the limit is set");

  const peakWhileWriting = async () => {
    let peakMib = 0;
    for (let bytes = 0; bytes < WRITTEN_MIB * MIB; bytes += VALUE.length) {
      await cluster.complete(kv.put("key", VALUE), "a put");
      peakMib = Math.max(peakMib, store.historyBytes / MIB);
      await cluster.advance(PAUSE_MS);
    }
    return peakMib;
  };
  const firstMib = await peakWhileWriting();
  const secondMib = await peakWhileWriting();
  // At full speed, about three quarters of what is written would pile up.
  assert.ok(secondMib - firstMib < WRITTEN_MIB / 3, `the history grew from ${firstMib} to ${secondMib} MiB`);

  await cluster.until(() => store.historyBytes <= 8 * MIB, "the history is within its limit", 600_000);
  await cluster.advance(PAUSE_MS);
  assert.ok(leader.node.health.writableBytes > 2 * MIB, "writers are still throttled");
});

test.run();
