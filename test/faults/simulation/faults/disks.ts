import { HEADER_BYTES } from "../../../../src/kv/native/log/format.ts";
import { CheckpointError } from "../../../../src/kv/native/store/format/errors.ts";
import type { SimulatedServer } from "../../../support/simulated/server.ts";
import type { Dice } from "../dice.ts";
import type { Operator } from "../operator.ts";
import { lurk } from "./lurk.ts";
import type { DiskFault } from "./names.ts";
import type { Strike } from "./strike.ts";

export const DISK_STRIKES: Readonly<Record<DiskFault, Strike>> = {
  slowDisk(victim, { dice, pace }) {
    victim.diskDelayMs = dice.fraction(pace.diskMs, 200);
    return () => victim.recoverDisk(pace.diskMs);
  },
  hungDisk(victim, { pace }) {
    victim.diskDelayMs = Number.POSITIVE_INFINITY;
    return () => victim.recoverDisk(pace.diskMs);
  },
  fullDisk(victim, { operator, dice }) {
    operator.expectDiskFailure(victim);
    victim.fillDisk(dice.between(0, 5_000));
    return () => {
      victim.logDisk.capacityBytes = Number.POSITIVE_INFINITY;
    };
  },
  /** The volumes of all servers have little more than their reserve left. */
  littleSpace(_, { cluster, operator, dice }) {
    const servers = [...cluster.servers];
    for (const server of servers) {
      operator.expectDiskFailure(server);
      server.leaveRoom(dice.between(0, 20_000));
    }
    return () => {
      for (const server of servers) server.volumeBytes = Number.POSITIVE_INFINITY;
    };
  },
  fullStore(victim) {
    victim.records.failNextCommit(new CheckpointError("ENOSPC", "no space left on device"));
    return undefined;
  },
  /** Keys fill the memory, as far as the server knows: it takes no puts, no deletes either, or nothing at all. */
  fullMemory(victim, { dice }) {
    if (!victim.isUp) return undefined;
    const { memory, machine } = victim;
    if (dice.oneIn(3)) {
      const { plan } = memory;
      const commonBytes = Math.max(0, machine.store.indexBytes - dice.pick([1, 200, 5_000]));
      memory.replan({ ...plan, commonBytes, sessionReserveBytes: dice.pick([0, 1 << 20]) });
      return () => memory.replan(victim.memoryPlan);
    }
    victim.keyMemoryBytes = victim.machine.store.indexBytes / dice.pick([1.1, 1.4, 1.5]);
    return () => {
      victim.keyMemoryBytes = Number.POSITIVE_INFINITY;
    };
  },
  failingDisk(victim, { operator, dice }) {
    operator.expectDiskFailure(victim);
    const disk = dice.oneIn(5) ? victim.directory : victim.logDisk;
    disk.failNext("EIO", dice.pick(["write", "sync", "sync", "read", "create", "rename", "syncDirectory"]));
    return undefined;
  },
  failingStore(victim, { operator }) {
    operator.expectDiskFailure(victim);
    victim.records.failNextCommit(new CheckpointError("EIO", "input/output error"));
    return undefined;
  },
  flippedLogBit(victim, { operator, consensus, dice }) {
    if (!mayBeSpared(victim, operator, dice)) return undefined;
    const { name, bytes } = dice.pick(consensus.logOf(victim).tellingBytes);
    const file = victim.logDisk.durableFiles.get(name);
    if (file === undefined) return undefined;
    operator.expectDamage(victim);
    file.flipBit(dice.between(0, bytes - 1), dice.between(0, 7));
    return undefined;
  },
  flippedStoreBit(victim, { operator, dice }) {
    const { records } = victim;
    if (records.recordCount === 0 || !mayBeSpared(victim, operator, dice)) return undefined;
    const revision = dice.between(1, records.recordCount);
    const bytes = records.record(revision);
    if (bytes === undefined) return undefined;
    operator.expectDamage(victim);
    bytes[dice.between(0, bytes.length - 1)]! ^= 1 << dice.between(0, 7);
    records.overwriteRecord(revision, bytes);
    return undefined;
  },
  /** The last frame, of which the log cannot know that it was whole once; but the store has what was in it. */
  lostTail(_, { cluster, operator, consensus, dice }) {
    return lurk(cluster, () => {
      const isSafe = (server: SimulatedServer): boolean =>
        consensus.hasAllInStore(server) &&
        server.membership.retainedIndex === Number.POSITIVE_INFINITY &&
        operator.maySpare(server);
      const victim = cluster.running.find(isSafe);
      if (victim === undefined) return false;
      operator.crash(victim, "power");
      // What was on its way may have arrived.
      if (!consensus.hasAllInStore(victim)) return true;
      const { name, from, to } = consensus.logOf(victim).lastFrame!;
      victim.logDisk.durableFiles.get(name)!.flipBit(dice.between(from, to - 1), dice.between(0, 7));
      operator.expectReadmission(victim);
      return true;
    });
  },
  lostSegment(victim, { operator, consensus, dice }) {
    if (!mayBeSpared(victim, operator, dice)) return undefined;
    operator.crash(victim, "power");
    const { segments } = consensus.logOf(victim);
    victim.logDisk.lose(dice.pick([segments.at(-1)!, dice.pick(segments)]));
    operator.expectDamage(victim);
    return undefined;
  },
  /** The newest frames, whatever was in them: votes, and entries that the server has acknowledged. */
  lostRecords(victim, { operator, consensus, dice }) {
    if (!operator.maySpare(victim)) return undefined;
    operator.crash(victim, "power");
    const { name, usedBytes } = consensus.logOf(victim).newest;
    const file = victim.logDisk.durableFiles.get(name);
    if (file === undefined) return undefined;
    // Mostly few, of which the others may not have all.
    const lostBytes = dice.between(0, (usedBytes - HEADER_BYTES) >> dice.pick([0, 3, 6]));
    file.truncate(usedBytes - lostBytes);
    operator.expectReadmission(victim);
    // It must not forget, either, that it has forgotten something.
    if (dice.oneIn(3)) operator.killStartWithinMs = dice.between(1, 100);
    return undefined;
  },
  lostDisk(victim, { cluster, operator }) {
    // Who was never met has no disk that could be known again.
    const isKnown = cluster.running.every(({ membership }) =>
      membership.members.every((member) => isMet(member)),
    );
    const isComplete = operator.inService.every((server) => server.isUp);
    if (isComplete && isKnown && operator.isMember(victim) && operator.mayReplaceDisks(victim))
      operator.replaceDisks(victim);
    return undefined;
  },
};

/** Mostly a majority is left. Where it is not, the cluster must refuse to serve. */
function mayBeSpared(victim: SimulatedServer, operator: Operator, dice: Dice): boolean {
  return operator.maySpare(victim) || dice.oneIn(4);
}

function isMet({ incarnation }: { readonly incarnation: number }): boolean {
  return incarnation !== 0;
}
