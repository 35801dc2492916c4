import { readdirSync, readFileSync } from "node:fs";
import { RAFT_MEMBERS_MAX } from "../gen/raft.ts";
import type { ResourceUse } from "../protocol/resources.ts";

/** The file descriptors reserved for links to other servers, LMDB, directories, snapshots and Node itself. */
const OWN_FILES = 96;

/** The connections reserved for other members: three each, plus spares for dead connections not yet detected. */
const GUESTS_LIMIT = 4 * RAFT_MEMBERS_MAX;

/**
 * Returns the process's limit on open files, including sockets, or `MAX_SAFE_INTEGER` if it is unknown. Node raises it
 * to the hard limit at startup.
 */
export function openFilesLimit(path: string = "/proc/self/limits"): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync(path, "latin1"));
    return limit === null ? Number.MAX_SAFE_INTEGER : Number(limit[1]);
  } catch {
    // Assume that there is no limit if /proc/self/limits cannot be read, as on systems other than Linux.
    return Number.MAX_SAFE_INTEGER;
  }
}

/** Counts the process's open files, including sockets. Returns undefined on systems other than Linux. */
export function openFilesUse(): ResourceUse | undefined {
  try {
    return { used: readdirSync("/proc/self/fd").length, limit: openFilesLimit() };
  } catch {
    return undefined;
  }
}

/** The connection limits for clients and for other servers (`ServerLimits.guestsLimit`). */
export interface Connections {
  readonly connectionsLimit: number;
  readonly guestsLimit: number;
}

/**
 * Lowers the wanted connection limit if necessary, to leave the server enough file descriptors. Without a descriptor
 * for the next log segment, it could no longer write.
 * @param dataFiles how many files the engine may have open for its data
 */
export function connectionsWithin(openFiles: number, wanted: number, dataFiles: number): Connections {
  // If the limit is too low for everyone, other servers get at most an eighth of it, and clients at least a quarter.
  const guestsLimit = Math.min(GUESTS_LIMIT, Math.floor(openFiles / 8));
  const left = Math.max(openFiles - OWN_FILES - dataFiles - guestsLimit, Math.floor(openFiles / 4));
  return { connectionsLimit: Math.min(wanted, left), guestsLimit };
}
