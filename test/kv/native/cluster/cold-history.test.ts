// test-computes
// test-budget-s: 40
/** Clients write faster than the disk lets a server remove its history. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isNearLimit } from "../../../../src/kv/protocol/resources.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";

const MIB = 2 ** 20;
const LIMIT_MIB = 8;
const DEBT_LIMIT_MIB = 32;
const VALUE_MIB = 1 / 4;
const VALUE = Buffer.alloc(VALUE_MIB * MIB);
/** The writer offers 4 MiB a second, and a slow disk removes 1. */
const PAUSE_MS = 60;
const REMOVAL_MS = 250;

async function start() {
  const cluster = await SimulatedCluster.start({
    servers: 3,
    log: { segmentBytes: 4 * MIB },
    coldStore: { loadMs: 1, switchChance: 0 },
    isWitnessed: false,
  });
  const leader = await cluster.elect();
  const kv = cluster.kvClient(cluster.random, { servers: [leader.address] });
  await cluster.complete(kv.changeSettings({ historyBytes: LIMIT_MIB * MIB }), "the limit is set");
  const slowDown = (server: SimulatedServer) => {
    server.pageCache!.loadForRemoval = () =>
      new Promise((resolve) => cluster.clock.after(REMOVAL_MS, () => resolve(1)));
  };
  const historyMib = () =>
    Math.max(...cluster.servers.map(({ machine }) => machine.store.historyBytes / MIB));
  const write = async (mib: number) => {
    const startMs = cluster.clock.nowMs;
    let peakMib = 0;
    let slowestMs = 0;
    for (let written = 0; written < mib; written += VALUE_MIB) {
      const beganMs = cluster.clock.nowMs;
      await cluster.complete(kv.put("key", VALUE), "a put");
      slowestMs = Math.max(slowestMs, cluster.clock.nowMs - beganMs);
      peakMib = Math.max(peakMib, historyMib());
      await cluster.advance(PAUSE_MS);
    }
    return { peakMib, slowestMs, mibPerSecond: (1_000 * mib) / (cluster.clock.nowMs - startMs) };
  };
  return { cluster, leader, slowDown, historyMib, write };
}

test("on three slow disks, the history reaches a plateau, and a writer keeps the rate of the removal", async () => {
  const { cluster, leader, slowDown, historyMib, write } = await start();
  cluster.servers.forEach(slowDown);
  await write(50);
  const rounds = [await write(50), await write(50)];
  const seen = JSON.stringify(rounds);
  for (const { peakMib, slowestMs, mibPerSecond } of rounds) {
    assert.ok(peakMib < 1.25 * (LIMIT_MIB + DEBT_LIMIT_MIB), seen);
    assert.ok(mibPerSecond > 0.8 && slowestMs < 4 * REMOVAL_MS, seen);
  }
  assert.ok(rounds[1]!.peakMib < rounds[0]!.peakMib + 3, seen);
  assert.ok(leader.waitedMs.get("history_removal")! >= REMOVAL_MS / 2, "the wait has its name");

  await cluster.until(() => historyMib() <= LIMIT_MIB, "the history is within its limit", 600_000);
  assert.ok((await write(5)).slowestMs < PAUSE_MS, "the writer is still slowed down");
});

test("a follower whose removal falls behind reports that, and slows no writer down", async () => {
  const { cluster, leader, slowDown, write } = await start();
  const follower = cluster.servers.find((server) => server !== leader)!;
  const findings: string[] = [];
  follower.onFinding = (message) => findings.push(message);
  slowDown(follower);
  const warning = () =>
    cluster.servers.filter(({ node }) =>
      isNearLimit({ name: "history_debt", ...node.gauges.history_debt!() } as never),
    );
  assert.ok((await write(65)).slowestMs < REMOVAL_MS);
  assert.equal(
    warning().map(({ id }) => id),
    [follower.id],
  );
  await cluster.until(() => findings.length === 2, "the follower has caught up", 600_000);
  assert.match(findings[0]!, /^the removal of compacted history is [\d.]+ MiB behind; .* faster disk/);
  assert.is(findings[1], "the removal of compacted history has caught up");
  assert.is(warning().length, 0);
});

test.run();
