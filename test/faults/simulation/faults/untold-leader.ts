import { lurk } from "./lurk.ts";
import { WRITES, writeTo } from "./many-writes.ts";
import type { Strike } from "./strike.ts";

/** So many entries at once are the last of them. */
const UNTOLD_ENTRIES = 5;
/** It takes many writes, and so does not happen each time. */
const SELDOM = 2;
/** Between two heartbeats, and before the leader's next tick. */
const AT_ONCE_MS = 0.5;
/** A snapshot is put in place for so long: another leader is elected meanwhile. */
const SLOW_MS = 1_500;
/** A checkpoint that is not done as long as the fault goes on, so that the log is not cut. */
const ENDLESS_MS = 10_000;

/**
 * Of three servers one is behind, and one is cut off when it has the latest entries, and before it is told that they are
 * committed. The first gets a snapshot with them; while that is put in place the leader ends, and the one that was not told
 * takes over. It sends those entries, and more, and cannot say that they are committed: the disk of the first hangs.
 */
export const untoldLeader: Strike = (victim, scene) => {
  const { cluster, operator, dice, pace } = scene;
  const { leader: source, servers, network } = cluster;
  const next = servers.find((server) => server !== victim && server !== source);
  if (servers.length !== 3 || source === undefined || victim === source || !next?.isUp || !dice.oneIn(SELDOM))
    return undefined;
  const { lastIndex } = victim.log;
  const { records } = victim;
  next.checkpointDelayMs = ENDLESS_MS;
  operator.crash(victim, "process");
  const putBack = operator.keepOff(victim);
  let putSourceBack = (): void => {};
  writeTo(scene, source, WRITES);
  lurk(
    cluster,
    () => {
      const isUntold =
        source.isUp && next.isUp && source.raft.commitIndex >= next.raft.commitIndex + UNTOLD_ENTRIES;
      if (isUntold) network.part([source.address], [next.address]);
      return isUntold || operator.isHasty;
    },
    AT_ONCE_MS,
  );
  records.onWritten = () => {
    if (records.recordCount >= source.records.recordCount) victim.checkpointDelayMs = SLOW_MS;
  };
  let isOver = false;
  lurk(cluster, () => {
    if (source.isUp && source.log.firstIndex > lastIndex + 1) putBack();
    if (source.isUp && victim.isInstallingSnapshot) {
      operator.crash(source, "process");
      putSourceBack = operator.keepOff(source);
      isOver = true;
    }
    if (isOver && next.isLeader) victim.diskDelayMs = Number.POSITIVE_INFINITY;
    if (!operator.isHasty && !(isOver && !victim.isInstallingSnapshot)) return false;
    records.onWritten = () => {};
    for (const server of [next, victim]) server.checkpointDelayMs = pace.checkpointMs;
    victim.recoverDisk(pace.diskMs);
    network.heal();
    putBack();
    putSourceBack();
    return true;
  });
  return undefined;
};
