import { lurk } from "./lurk.ts";
import type { Strike } from "./strike.ts";

/** The two must be a minority. */
const SERVERS_MIN = 5;

/**
 * Cuts off the leader together with one follower. When the others have committed something under a new leader, a
 * client reads at that follower, which still asks the old leader. WireWitness judges the response.
 */
export const loyalFollower: Strike = (follower, { cluster }) => {
  const { leader: old, servers, network } = cluster;
  if (old === undefined || old === follower || servers.length < SERVERS_MIN) return undefined;
  const { lastIndex } = old.raft;
  const minority = [old.address, follower.address];
  network.part(
    minority,
    servers.map(({ address }) => address).filter((address) => !minority.includes(address)),
  );
  // Otherwise the old leader nearly always steps down before the others have elected a new one.
  const paused = [old, follower];
  for (const server of paused) server.pause();
  const resume = (): void => {
    for (const server of paused.splice(0)) server.resume();
  };
  const giveUp = lurk(cluster, () => {
    const { leader } = cluster;
    if (leader === undefined || leader === old || leader.raft.commitIndex <= lastIndex) return false;
    resume();
    void cluster.client().get("nothing", { at: follower.id });
    return true;
  });
  return () => {
    giveUp();
    resume();
    network.heal();
  };
};
