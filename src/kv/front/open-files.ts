import { readFileSync } from "node:fs";
import { RAFT_MEMBERS_MAX } from "../gen/raft.ts";

/** Links to the other servers, LMDB, directories, snapshots, and what Node has open itself. */
const OWN_FILES = 96;

/** Three connections of each other member, and some that were not noticed to have ended. */
const GUESTS_LIMIT = 4 * RAFT_MEMBERS_MAX;

/**
 * How many files this process may have open, connections included; no limit where nobody says. Node has
 * raised that to what the system allows at most (the hard limit) when it started.
 */
export function openFilesLimit(path: string = "/proc/self/limits"): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync(path, "latin1"));
    return limit === null ? Number.MAX_SAFE_INTEGER : Number(limit[1]);
  } catch {
    // Only Linux has it.
    return Number.MAX_SAFE_INTEGER;
  }
}

/** Those of clients, and those that are for other servers (`ServerLimits.guestsLimit`). */
export interface Connections {
  readonly connectionsLimit: number;
  readonly guestsLimit: number;
}

/**
 * As many connections as were asked for, or as leave the server enough files for its own work: without one for
 * the next segment of the log it could write nothing any more.
 *
 * @param dataFiles  how many files the engine may have open for its data
 */
export function connectionsWithin(openFiles: number, wanted: number, dataFiles: number): Connections {
  // Where so little is allowed, no side can have what it may need one day.
  const guestsLimit = Math.min(GUESTS_LIMIT, Math.floor(openFiles / 8));
  const left = Math.max(openFiles - OWN_FILES - dataFiles - guestsLimit, Math.floor(openFiles / 4));
  return { connectionsLimit: Math.min(wanted, left), guestsLimit };
}
