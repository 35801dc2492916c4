import { readdirSync } from "node:fs";
import { openFilesLimit } from "../../base/open-files-limit.ts";
import { RAFT_MEMBERS_MAX } from "../gen/raft.ts";
import type { ResourceUse } from "../protocol/resources.ts";

export { openFilesLimit };

/** The file descriptors reserved for links to other servers, LMDB, directories, snapshots and Node itself. */
const OWN_FILES = 96;

/** The connections reserved for other members: three each, plus spares for dead connections not yet detected. */
const GUESTS_LIMIT = 4 * RAFT_MEMBERS_MAX;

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
