import type { LogPosition } from "../../../raft/index.ts";
import { DAMAGE_ADVICE, KvServerError } from "../../platform/server-error.ts";
import type { Log } from "../log/log.ts";
import type { LogReach } from "../log/recovery.ts";
import type { DirectoryIdentity } from "../members/identity.ts";
import type { StateMachine } from "../state/state-machine.ts";

type ConsistentLog = Pick<
  Log,
  "id" | "recovered" | "firstIndex" | "lastIndex" | "termAt" | "durableSequence"
>;

type ConsistentMachine = Pick<StateMachine, "appliedIndex" | "appliedTerm"> & {
  readonly store: Pick<StateMachine["store"], "recovered" | "recoveredOrigin">;
};

/** The position at which the log must be restarted during recovery, and the reason. */
export interface NewBeginning {
  readonly reach: LogReach;
  /**
   * `snapshot` if the server stopped between installing a snapshot and resetting its log, or `lostTail` if the disk
   * lost the end of the log.
   */
  readonly reason: "snapshot" | "lostTail";
}

/**
 * Decides whether the log must be restarted after the store's last applied entry. Returns null except in two cases:
 *
 * - A snapshot was installed (`idl/store.x`, store_origin), and the log lacks its last entry. The log must not be an
 *   older copy, which the sequence number of its last frame would reveal. Its commit index must also be below the
 *   snapshot's index.
 * - The log is torn or truncated, and the store proves that entries were lost: it has applied an entry beyond the log's
 *   end, or an entry with a later term than the log has at that position.
 */
export function newBeginning(log: ConsistentLog, machine: ConsistentMachine): NewBeginning | null {
  const { appliedIndex: index, appliedTerm: term, store } = machine;
  const origin = store.recoveredOrigin;
  const matchesLog =
    origin !== null && store.recovered.logId === log.id && log.durableSequence >= origin.logSequence;
  const isAhead = index >= log.firstIndex && log.recovered.hardState.commitIndex < index;
  if (matchesLog && isAhead && !holds(log, { index, term }))
    return { reach: { index, term, inTerm: origin.term }, reason: "snapshot" };
  const isOutdated = index > log.lastIndex || log.termAt(Math.max(index, log.firstIndex - 1)) < term;
  if (hasIncompleteEnd(log) && isOutdated)
    return { reach: { index, term, inTerm: term }, reason: "lostTail" };
  return null;
}

/** Returns whether the log ends in an incomplete or damaged frame, or its last file is truncated. */
export function hasIncompleteEnd({ recovered }: Pick<Log, "recovered">): boolean {
  return recovered.tornBytes > 0 || recovered.hasLostEnd;
}

/**
 * Checks that a data directory's identity, log and store all exist and match each other. A server that has lost part of
 * its state must not continue: it could vote twice in a term, or forget writes that it acknowledged.
 * @throws KvServerError `DAMAGED`
 */
export function requireConsistent(
  { cluster, beganWith }: DirectoryIdentity,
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
  // Reject a log that leaves a gap after the store's last applied entry, or that ends before that entry.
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

/** Builds the error for a member without a log. It must not start a new log, since it has forgotten its votes. */
export function logMissing(dataDir: string): KvServerError {
  return missing(dataDir, "this server belongs to a cluster, but there is no log");
}

function missing(dataDir: string, problem: string): KvServerError {
  return new KvServerError(
    "DAMAGED",
    `${dataDir}: ${problem}; files are missing or were copied from another directory: ${DAMAGE_ADVICE}`,
  );
}
