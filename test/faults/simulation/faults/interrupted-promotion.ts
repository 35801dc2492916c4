import type { SimulatedServer } from "../../../support/simulated/server.ts";
import type { Scene, Strike } from "./strike.ts";

/** The time in which the second leader can send its first entry to the new server. */
const SECOND_TERM_MS = 100;
/** The time after which the lost leader's last messages have reached the cut. */
const IN_FLIGHT_MS = 20;
/** The network heals after this time if no second leader is elected. */
const ELECTION_WAIT_MS = 3_000;

/**
 * A leader is cut off at the moment when it promotes a new server, so only its own log has the promotion. The next
 * leader reaches only the new server, and is then lost for good. The remaining servers are a majority both with and
 * without the promotion, so they must elect a leader.
 */
export const interruptedPromotion: Strike = (_, scene) => {
  const { cluster, operator, turnover } = scene;
  const { leader } = cluster;
  const isChanging = !turnover.isOver || operator.joining.length > 0;
  if (leader === undefined || isChanging || leader.raft.configuration.voters.length !== 3) return undefined;
  const { raft } = leader;
  const { voters } = raft.configuration;
  const changeConfiguration = raft.changeConfiguration.bind(raft);
  let isArmed = true;
  raft.changeConfiguration = (data) => {
    const result = changeConfiguration(data);
    if (isArmed && !operator.isHasty && raft.configuration.voters.length > voters.length) {
      isArmed = false;
      cluster.isolate(leader);
      loseNextLeader(
        cluster.running.filter((server) => server !== leader && voters.includes(server.id)),
        scene,
      );
    }
    return result;
  };
  turnover.add(false);
  return undefined;
};

function loseNextLeader(
  candidates: readonly SimulatedServer[],
  { cluster, operator, turnover }: Scene,
): void {
  const { network, clock } = cluster;
  let isArmed = true;
  const lose = (leader: SimulatedServer): void => {
    if (!operator.isHasty && operator.isMember(leader) && operator.maySpare(leader)) {
      operator.giveUp(leader);
      turnover.replace(leader);
    }
    clock.after(IN_FLIGHT_MS, () => {
      network.dropHeldUp();
      network.heal();
    });
  };
  for (const candidate of candidates) {
    const { raft } = candidate;
    const becomeLeader = raft["becomeLeader"].bind(raft);
    raft["becomeLeader"] = () => {
      becomeLeader();
      if (!isArmed || operator.isHasty) return;
      isArmed = false;
      const others = candidates.filter((other) => other !== candidate).map(({ address }) => address);
      network.part([candidate.address], others);
      clock.after(SECOND_TERM_MS, () => lose(candidate));
    };
  }
  clock.after(ELECTION_WAIT_MS, () => {
    if (isArmed) network.heal();
    isArmed = false;
  });
}
