import type { LogPosition } from "../../../raft/index.ts";
import { DAMAGE_ADVICE, KvServerError } from "../../platform/server-error.ts";
import type { Log } from "../log/log.ts";
import type { LogReach } from "../log/recovery.ts";
import type { Identity } from "../members/identity.ts";
import type { StateMachine } from "../state/state-machine.ts";

type ConsistentLog = Pick<
  Log,
  "id" | "recovered" | "firstIndex" | "lastIndex" | "termAt" | "durableSequence"
>;

type ConsistentMachine = Pick<StateMachine, "appliedIndex" | "appliedTerm"> & {
  readonly store: Pick<StateMachine["store"], "recovered" | "recoveredOrigin">;
};

/** Where the log is to restart, before anything else is looked at, and why that is in order. */
export interface NewBeginning {
  readonly reach: LogReach;
  /**
   * `snapshot`: one was installed, and the server ended before the log had followed. `lostTail`: the disk
   * lost the end.
   */
  readonly reason: "snapshot" | "lostTail";
}

/**
 * Whether the log has to be restarted after the end of the store. There are two reasons, and no others:
 *
 * - A snapshot was installed (`idl/store.x`, store_origin), and the log does not hold its last entry yet. The
 *   log must be the one that was there then, or have gone on since: the number of its last record tells it
 *   from an older copy. And it cannot have known that entry to be committed, or any after it.
 * - The file ends in an unfinished record, or before its end, and the store says that there was more once, or
 *   that what the log has there, or only after that place, gave way to entries of a later term.
 */
export function newBeginning(log: ConsistentLog, machine: ConsistentMachine): NewBeginning | null {
  const { appliedIndex: index, appliedTerm: term, store } = machine;
  const origin = store.recoveredOrigin;
  const isOfThisLog =
    origin !== null && store.recovered.logId === log.id && log.durableSequence >= origin.logSequence;
  const isAhead = index >= log.firstIndex && log.recovered.hardState.commitIndex < index;
  if (isOfThisLog && isAhead && !holds(log, { index, term }))
    return { reach: { index, term, inTerm: origin.term }, reason: "snapshot" };
  const isOutdated = index > log.lastIndex || log.termAt(Math.max(index, log.firstIndex - 1)) < term;
  if (isCutShort(log) && isOutdated) return { reach: { index, term, inTerm: term }, reason: "lostTail" };
  return null;
}

/** It ends in a record that was never finished, or in the middle of its last file. */
export function isCutShort({ recovered }: Pick<Log, "recovered">): boolean {
  return recovered.tornBytes > 0 || recovered.isShort;
}

/**
 * Sees to it that the parts of a data directory are all there, and of one age. A server that has lost a part
 * of what it once knew must not go on as if it never had: it could vote twice in a term, or forget what it
 * acknowledged.
 *
 * @throws KvServerError `DAMAGED`
 */
export function requireConsistent(
  { cluster, beganWith }: Identity,
  log: ConsistentLog,
  { appliedIndex, appliedTerm, store }: ConsistentMachine,
  dataDir: string,
): void {
  if (cluster === null && beganWith === undefined && (log.lastIndex > 0 || appliedIndex > 0)) {
    throw missing(dataDir, "there is a log, but identity.json does not identify its server");
  }
  const { logId } = store.recovered;
  if (logId !== 0 && logId !== log.id) throw missing(dataDir, "the store belongs to a different log");
  const { firstIndex, lastIndex } = log;
  // The log must begin at or before the place where the store ends, and reach it.
  if (appliedIndex < firstIndex - 1 || appliedIndex > lastIndex) {
    throw missing(
      dataDir,
      `the store ends at entry ${appliedIndex}, but the log has entries ${firstIndex} to ${lastIndex}`,
    );
  }
  if (!holds(log, { index: appliedIndex, term: appliedTerm })) {
    const term = log.termAt(appliedIndex);
    const problem = `the store ends at entry ${appliedIndex} of term ${appliedTerm}, but that entry has term ${term} in the log`;
    throw missing(dataDir, problem);
  }
}

function holds(log: ConsistentLog, { index, term }: LogPosition): boolean {
  return index >= log.firstIndex - 1 && index <= log.lastIndex && log.termAt(index) === term;
}

/** A server that began a new log would have forgotten its votes. */
export function logMissing(dataDir: string): KvServerError {
  return missing(dataDir, "this server belongs to a cluster, but there is no log");
}

function missing(dataDir: string, problem: string): KvServerError {
  return new KvServerError(
    "DAMAGED",
    `${dataDir}: ${problem}; files are missing or were copied from another directory: ${DAMAGE_ADVICE}`,
  );
}
