import { DAMAGE_ADVICE } from "../../../platform/server-error.ts";

/**
 * The store on disk is not what this server wrote. Nothing of it may be served.
 */
export class StoreDamagedError extends Error {
  override readonly name: string = "StoreDamagedError";
  readonly code = "STORE_DAMAGED";
  readonly file: string;
  /** The record that is damaged or missing; null when it is something else. */
  readonly revision: number | null;
  readonly problem: string;

  constructor(file: string, revision: number | null, problem: string) {
    super(`${file}${revision === null ? "" : `, revision ${revision}`}: ${problem}: ${DAMAGE_ADVICE}`);
    this.file = file;
    this.revision = revision;
    this.problem = problem;
  }
}

/** The keys of the store, and their history, do not fit into the memory that this process may use. */
export class StoreTooLargeError extends Error {
  override readonly name: string = "StoreTooLargeError";
  readonly code = "STORE_TOO_LARGE";

  constructor(file: string) {
    super(`the keys and revisions in ${file} need more memory than --key-memory-mib allows`);
  }
}

/**
 * A received snapshot is invalid: damaged in transit or at its source, or from a different history. None of
 * it takes effect.
 */
export class SnapshotError extends Error {
  override readonly name: string = "SnapshotError";
  readonly code = "SNAPSHOT_REFUSED";
}

/** This server was away for too long: it would not learn from a snapshot which keys are gone. */
export class DeletionsLostError extends SnapshotError {
  constructor() {
    super(
      "this server's data is too old to catch up, because the other servers have purged deletions that it missed; replace it like a failed server",
    );
  }
}

/**
 * A checkpoint could not be written. What it was to hold is still in memory.
 *
 * `ENOSPC`: there is no room; it may be tried again later. `EIO`: anything else; the owner ends the process,
 * since nobody knows what the disk holds now.
 */
export class CheckpointError extends Error {
  override readonly name: string = "CheckpointError";
  readonly code: "ENOSPC" | "EIO";

  constructor(code: "ENOSPC" | "EIO", problem: string, cause?: unknown) {
    super(problem, { cause });
    this.code = code;
  }
}
