import { lurk } from "./lurk.ts";
import type { Strike } from "./strike.ts";

/** Between two reads. */
const READ_EVERY_MS = 5;
/** Learners are added first, if there are too few. */
const PATIENCE_MS = 4_000;

/**
 * A leader is cut off together with so many learners that they would be a majority if they counted, and is read from until it
 * knows that it leads no more. The voters elect another one meanwhile.
 */
export const secludedLearners: Strike = (_, { cluster, operator, turnover }) => {
  const { network, clock } = cluster;
  const untilMs = clock.nowMs + PATIENCE_MS;
  const reader = cluster.client();
  let old = cluster.leader;
  let isCut = false;
  lurk(
    cluster,
    () => {
      if (operator.isHasty || clock.nowMs > untilMs || (isCut && !old?.isLeader)) {
        network.heal();
        return true;
      }
      if (isCut) {
        void reader.get("nothing", { at: old!.id });
        return false;
      }
      old = cluster.leader;
      if (old === undefined) return false;
      const { voters } = old.raft.configuration;
      const learners = turnover.learners.filter((server) => server.isUp && server.machine.appliedIndex > 0);
      if (voters.length === 1) return true;
      if (learners.length < voters.length - 1) {
        turnover.add(true);
        return false;
      }
      const others = cluster.servers.filter((server) => server !== old && !learners.includes(server));
      network.part(
        [old, ...learners].map(({ address }) => address),
        others.map(({ address }) => address),
      );
      // Their connections to it are refused: they need not wait for the time-out of an election, as it does.
      for (const other of others) if (other.isUp) other.node["node"].gone(old.id);
      isCut = true;
      return false;
    },
    READ_EVERY_MS,
  );
  return undefined;
};
