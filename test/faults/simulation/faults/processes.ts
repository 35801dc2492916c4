import { lurk } from "./lurk.ts";
import type { ProcessFault } from "./names.ts";
import type { Strike } from "./strike.ts";

const ABSENCE_MS = 10_000;

export const PROCESS_STRIKES: Readonly<Record<ProcessFault, Strike>> = {
  kill(victim, { operator }) {
    operator.crash(victim, "process");
    return undefined;
  },
  powerLoss(victim, { operator }) {
    operator.crash(victim, "power");
    return undefined;
  },
  blackout(_, { cluster, operator }) {
    for (const server of cluster.servers) operator.crash(server, "power");
    return undefined;
  },
  stop(victim, { operator }) {
    operator.stop(victim);
    // An operator loses patience with a server that waits for its disk.
    return () => {
      if (operator.isStopping(victim)) operator.crash(victim, "process");
    };
  },
  pause(victim) {
    victim.pause();
    return () => victim.resume();
  },
  /** Sessions are forgotten after ten minutes at the soonest. */
  standstill(_, { cluster, dice }) {
    cluster.clock.standStill(dice.pick([1, 6, 11, 60]) * 60_000);
    return undefined;
  },
  leftBehind(victim, { cluster, operator }) {
    const { lastIndex } = victim.log;
    operator.crash(victim, "process");
    const putBack = operator.keepOff(victim);
    const giveUp = lurk(cluster, () => {
      const isBehind = (cluster.leader?.log.firstIndex ?? 0) > lastIndex + 1;
      if (isBehind) putBack();
      return isBehind;
    });
    return () => {
      giveUp();
      putBack();
    };
  },
  /** Until the others have removed, from their logs and their disks, history that it has not seen. */
  longAbsence(victim, { cluster, operator }) {
    if (cluster.running.length < Math.max(3, cluster.servers.length)) return undefined;
    const { lastIndex } = victim.log;
    const { revision } = victim.machine;
    const latestMs = cluster.clock.nowMs + ABSENCE_MS;
    operator.crash(victim, "process");
    const putBack = operator.keepOff(victim);
    lurk(cluster, () => {
      const { leader } = cluster;
      const isBehind =
        leader !== undefined &&
        leader.log.firstIndex > lastIndex + 1 &&
        leader.machine.store.oldestRevision > revision &&
        leader.machine.store.isClean;
      if (!isBehind && cluster.clock.nowMs < latestMs) return false;
      putBack();
      return true;
    });
    return undefined;
  },
  crashInStart(victim, { operator, pace }) {
    operator.crash(victim, "power");
    operator.killStartWithinMs = 40 * pace.diskMs;
    return undefined;
  },
  crashInStop(victim, { cluster, operator, dice, pace }) {
    operator.stop(victim);
    cluster.clock.after(dice.fraction(0, 20 * pace.diskMs + 20), () => {
      if (operator.isStopping(victim)) operator.crash(victim, dice.pick(["power", "process"]));
    });
    return undefined;
  },
  crashInWrite(victim, { operator, sightings, dice }) {
    const { records } = victim;
    let writes = dice.between(1, 4);
    records.onWritten = () => {
      writes -= 1;
      if (writes > 0) return;
      records.onWritten = () => {};
      sightings.saw("a checkpoint is on the disk, and the server crashes before it knows");
      operator.crash(victim, dice.pick(["power", "process"]));
    };
    return () => {
      records.onWritten = () => {};
    };
  },
  crashAfterSnapshot(_, { cluster, operator, consensus, dice }) {
    return lurk(cluster, () => {
      const victim = cluster.running.find((server) => server.isTakingSnapshot);
      if (victim === undefined) return false;
      const { records } = victim;
      records.onWritten = () => {
        if (!consensus.isStoreAhead(victim)) return;
        records.onWritten = () => {};
        operator.crash(victim, dice.pick(["power", "process"]));
      };
      return true;
    });
  },
  crashInSnapshot(_, { cluster, operator, dice, pace }) {
    return lurk(cluster, () => {
      const victim = cluster.running.find((server) => server.isTakingSnapshot);
      if (victim === undefined) return false;
      cluster.clock.after(dice.fraction(0, 5 + 4 * pace.checkpointMs), () =>
        operator.crash(victim, dice.pick(["power", "process"])),
      );
      return true;
    });
  },
};
