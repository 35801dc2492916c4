import { KvConsistency, KvV1Client } from "../../../../src/kv/gen/kv.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import { lurk } from "./lurk.ts";
import { WRITES, writeTo } from "./many-writes.ts";
import type { Strike } from "./strike.ts";

/** It takes many writes, and so does not happen each time. */
const SELDOM = 2;
/** A write to the store of the server that comes back: long enough for another one to take over. */
const SLOW_MS = 60;
/** … and one that goes on when all of the snapshot is there. */
const SAVE_MS = 200;
/** A checkpoint that is not done as long as the fault goes on. */
const ENDLESS_MS = 10_000;
const SAVE_TIMEOUT_MS = 1_000;

/**
 * A server comes back that needs a snapshot of the leader. Another one has the log still, since its store is too slow to
 * have it cut. The leader is stopped, and hands over to that one, just when the snapshot is put in place: so the server gets
 * what it lacks in two ways at once. What it began to read of its own log, to apply it, may come last.
 */
export const changedSource: Strike = (victim, scene) => {
  const { cluster, operator, dice, pace } = scene;
  const { leader, running } = cluster;
  const keeper = running.find((server) => server !== victim && server !== leader);
  if (leader === undefined || keeper === undefined || victim === leader || !dice.oneIn(SELDOM))
    return undefined;
  const { lastIndex } = victim.log;
  keeper.checkpointDelayMs = ENDLESS_MS;
  victim.checkpointDelayMs = SLOW_MS;
  operator.crash(victim, "process");
  const putBack = operator.keepOff(victim);
  let isSaved = dice.oneIn(2);
  if (isSaved) hangAtFirstRead(victim);
  writeTo(scene, leader, WRITES);
  let isStopped = false;
  /** In the snapshot. */
  let records = 0;
  lurk(cluster, () => {
    const { leader: source } = cluster;
    if (source !== undefined && source.log.firstIndex > lastIndex + 1) putBack();
    if (records === 0 && victim.isTakingSnapshot) records = source?.records.recordCount ?? 0;
    if (!isSaved && records > 0 && victim.records.recordCount >= records) {
      isSaved = true;
      victim.checkpointDelayMs = SAVE_MS;
      void save(cluster, victim);
    }
    if (source !== undefined && keeper.isUp && victim.isInstallingSnapshot && !isStopped) {
      operator.stop(source);
      isStopped = true;
    }
    const isInstalled = isStopped && !victim.isInstallingSnapshot;
    // Or the storm is over.
    if (!isInstalled && !operator.isHasty) return false;
    putBack();
    victim.logDisk.onOperation = () => {};
    victim.recoverDisk(pace.diskMs);
    for (const server of [keeper, victim]) server.checkpointDelayMs = pace.checkpointMs;
    return true;
  });
  return undefined;
};

/** Somebody makes a copy of the server's store, for which it writes a checkpoint. */
async function save({ network }: SimulatedCluster, { address }: SimulatedServer): Promise<void> {
  const rpc = new KvV1Client(network.host("copier").link(address));
  const args = { revision: 0, consistency: KvConsistency.KV_SERIALIZABLE };
  await rpc.snapshotOpen(args, { timeoutMs: SAVE_TIMEOUT_MS }).catch(() => {});
}

/** What the server reads first when it has started, to apply it, comes only when its disk is put right: a bad sector. */
function hangAtFirstRead(server: SimulatedServer): void {
  const { logDisk } = server;
  logDisk.onOperation = (operation) => {
    if (operation !== "read" || !server.isUp) return;
    logDisk.onOperation = () => {};
    const { diskDelayMs } = server;
    server.diskDelayMs = Number.POSITIVE_INFINITY;
    queueMicrotask(() => {
      server.diskDelayMs = diskDelayMs;
    });
  };
}
