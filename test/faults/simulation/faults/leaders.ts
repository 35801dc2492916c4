import { majorityOf } from "../../../../src/raft/quorum.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import type { Dice } from "../dice.ts";
import { changedSource } from "./changed-source.ts";
import { lateDisk } from "./late-disk.ts";
import { lateQuestion } from "./late-question.ts";
import { loyalClients } from "./loyal-clients.ts";
import { loyalFollower } from "./loyal-follower.ts";
import type { LeaderFault } from "./names.ts";
import { returnedLeader } from "./returned-leader.ts";
import type { Scene, Strike } from "./strike.ts";
import { untoldLeader } from "./untold-leader.ts";

/** Between two looks for the moment that is waited for. */
const LOOK_EVERY_MS = 3;

/**
 * Faults that strike in the few moments in which a mistake about terms would show. They come by themselves, too, but it
 * takes thousands of runs to see a chain of them.
 */
export const LEADER_STRIKES: Readonly<Record<LeaderFault, Strike>> = {
  /** Leader after leader is cut off or killed before it has told all others of its first entries (§5.4.2, figure 8). */
  shortReigns(_, scene) {
    const { cluster, dice } = scene;
    let term = 0;
    return lurk(cluster, (strikeWithin) => {
      const { leader } = cluster;
      if (leader === undefined || leader.raft.term <= term) return;
      term = leader.raft.term;
      strikeWithin(dice.fraction(0, 60), () => {
        cluster.network.heal();
        if (leader.isLeader) depose(leader, scene);
      });
    });
  },
  /** Who takes in a snapshot loses the leader that gives it, and has to do with another one. */
  lostSource(_, { cluster, dice }) {
    const left = new Set<SimulatedServer>();
    return lurk(cluster, (strikeWithin) => {
      const { leader } = cluster;
      if (leader === undefined || left.has(leader) || !cluster.running.some((one) => one.isTakingSnapshot))
        return;
      left.add(leader);
      strikeWithin(dice.fraction(0, 30), () => {
        cluster.network.heal();
        cluster.isolate(leader);
      });
    });
  },
  loyalClients,
  loyalFollower,
  lateDisk,
  changedSource,
  lateQuestion,
  untoldLeader,
  returnedLeader,
};

/** Does something after so long, unless the fault is over by then. */
type StrikeWithin = (delayMs: number, action: () => void) => void;

/** Looks again and again until the fault is over. */
function lurk({ clock, network }: SimulatedCluster, look: (strikeWithin: StrikeWithin) => void): () => void {
  let isOver = false;
  const strikeWithin: StrikeWithin = (delayMs, action) => {
    clock.after(delayMs, () => {
      if (!isOver) action();
    });
  };
  const lookAgain = (): void => {
    look(strikeWithin);
    strikeWithin(LOOK_EVERY_MS, lookAgain);
  };
  lookAgain();
  return () => {
    isOver = true;
    network.heal();
  };
}

function depose(leader: SimulatedServer, { cluster, operator, dice }: Scene): void {
  if (dice.oneIn(4)) operator.crash(leader, dice.pick(["power", "process"]));
  else if (dice.oneIn(3)) cluster.isolate(leader);
  else leaveMinority(cluster, leader, dice);
}

/** What the leader sends still reaches some of the others, but not enough of them. */
export function leaveMinority(cluster: SimulatedCluster, leader: SimulatedServer, dice: Dice): void {
  const { voters } = leader.raft.configuration;
  const others = voters.map((id) => cluster.server(id)).filter((server) => server !== leader);
  if (others.length === 0) return;
  const reached = Math.max(0, majorityOf(voters.length) - 2);
  const first = dice.between(0, others.length - 1);
  const cut = [...others, ...others].slice(first, first + others.length - reached);
  cluster.network.part(
    [leader.address],
    cut.map(({ address }) => address),
  );
}
