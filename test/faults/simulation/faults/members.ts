import { interruptedPromotion } from "./interrupted-promotion.ts";
import { leaveMinority } from "./leaders.ts";
import { lurk } from "./lurk.ts";
import { WRITES, writeTo } from "./many-writes.ts";
import type { MemberFault } from "./names.ts";
import { secludedLearners } from "./secluded-learners.ts";
import type { Strike } from "./strike.ts";

/** Changes of who takes part. Each is asked for now, and made whenever the cluster comes to it. */
export const MEMBER_STRIKES: Readonly<Record<MemberFault, Strike>> = {
  addedServer(_, { turnover }) {
    turnover.add(false);
    return undefined;
  },
  addedLearner(_, { turnover }) {
    turnover.add(true);
    return undefined;
  },
  promotion(_, { turnover, dice }) {
    const { learners } = turnover;
    if (learners.length > 0) turnover.promote(dice.pick(learners));
    return undefined;
  },
  removal(victim, { cluster, operator, turnover, dice }) {
    // The last one may not even have come yet.
    const leaving = dice.oneIn(4) ? cluster.servers.at(-1)! : victim;
    if (operator.mayLeave(leaving)) turnover.remove(leaving);
    return undefined;
  },
  replacement(victim, { operator, turnover }) {
    if (!operator.isMember(victim) || !operator.maySpare(victim)) return undefined;
    operator.giveUp(victim);
    turnover.replace(victim);
    return undefined;
  },
  movedLeader(victim, { turnover }) {
    turnover.moveLeader(victim);
    return undefined;
  },
  /** A leader is asked for a change when it cannot reach a majority any more. Another one may lead by then. */
  lostChange(victim, { cluster, operator, turnover, dice }) {
    const { leader } = cluster;
    if (leader === undefined) return undefined;
    leaveMinority(cluster, leader, dice);
    if (victim !== leader && operator.mayLeave(victim)) turnover.remove(victim, leader);
    else turnover.add(dice.oneIn(2), leader);
    return () => cluster.network.heal();
  },
  /** The members change, and cannot be written down for a while. The server crashes when the log has gone on. */
  unwrittenMembers(victim, scene) {
    const { cluster, operator, turnover, dice } = scene;
    const { directory } = victim;
    operator.expectDiskFailure(victim);
    directory.capacityBytes = directory.usedBytes;
    turnover.add(dice.oneIn(2));
    if (cluster.leader !== undefined) writeTo(scene, cluster.leader, WRITES);
    return () => {
      directory.capacityBytes = Number.POSITIVE_INFINITY;
      operator.crash(victim, dice.pick(["power", "process"]));
    };
  },
  /** A server does not hear of a change, and the others discard it from their logs before it comes back. */
  missedChange(victim, scene) {
    const { cluster, turnover } = scene;
    const { leader, network } = cluster;
    if (leader === undefined || victim === leader) return undefined;
    const { lastIndex } = victim.log;
    cluster.isolate(victim);
    turnover.add(true, leader);
    writeTo(scene, leader, WRITES);
    const giveUp = lurk(cluster, () => {
      const isGone = (cluster.leader?.log.firstIndex ?? 0) > lastIndex + 1;
      if (isGone) network.heal();
      return isGone;
    });
    return () => {
      giveUp();
      network.heal();
    };
  },
  /** A learner is removed while it is cut off: it does not stand for election, and so nobody has a reason to speak to it. */
  forgottenLearner(_, { cluster, operator, turnover }) {
    const { network } = cluster;
    const learner = turnover.learners.find((server) => server.isUp && !server.isPaused);
    if (learner === undefined) {
      turnover.add(true);
      return undefined;
    }
    cluster.isolate(learner);
    turnover.remove(learner);
    const giveUp = lurk(cluster, () => {
      if (operator.isMember(learner)) return false;
      network.heal();
      return true;
    });
    return () => {
      giveUp();
      network.heal();
    };
  },
  /** Of all members a new one reaches only a server that has not heard how it was added, and hears nobody itself. */
  secludedNewcomer(victim, { cluster, turnover }) {
    const { leader, network, servers, nextAddress } = cluster;
    if (leader === undefined || victim === leader) return undefined;
    const others = servers.filter((server) => server !== victim);
    network.part(
      [victim.address, nextAddress],
      others.map(({ address }) => address),
    );
    turnover.add(false, leader);
    return () => network.heal();
  },
  secludedLearners,
  interruptedPromotion,
};
