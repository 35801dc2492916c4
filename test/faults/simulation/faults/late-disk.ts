import { lurk } from "./lurk.ts";
import { writeInVain } from "./many-writes.ts";
import type { Strike } from "./strike.ts";

const VAIN_WRITES = 5;
const LATER_MS = 50;

/**
 * A leader loses the others and its disk at once, as a machine does whose disk is on the network, and the disk comes back
 * last. What waits for it by then are entries that have given way to those of the next leader, who has told how far they
 * are committed, and hands over to yet another one.
 */
export const lateDisk: Strike = (_, { cluster, operator, dice, pace }) => {
  const { leader: old, network, clock } = cluster;
  if (old === undefined || cluster.servers.length === 1) return undefined;
  const { commitIndex } = old.raft;
  cluster.isolate(old);
  old.diskDelayMs = Number.POSITIVE_INFINITY;
  writeInVain(cluster, old, VAIN_WRITES);
  let isBack = false;
  const giveUp = lurk(cluster, () => {
    const { leader } = cluster;
    if (leader === undefined || leader === old || leader.raft.commitIndex <= commitIndex) return false;
    if (!isBack) network.heal();
    isBack = true;
    if (old.isUp && old.raft.commitIndex <= commitIndex) return false;
    operator.stop(leader);
    clock.after(dice.fraction(0, LATER_MS), () => old.recoverDisk(pace.diskMs));
    return true;
  });
  return () => {
    giveUp();
    network.heal();
    old.recoverDisk(pace.diskMs);
  };
};
