import { DAMAGE_ADVICE } from "../../../platform/server-error.ts";

/**
 * The store on disk is not what this server wrote. Nothing of it may be served.
 */
export class StoreDamagedError extends Error {
  override readonly name: string = "StoreDamagedError";
  readonly code = "STORE_DAMAGED";
  readonly file: string;
  /** The revision of the damaged or missing record, or null if the damage is not in a record. */
  readonly revision: number | null;
  readonly problem: string;

  constructor(file: string, revision: number | null, problem: string) {
    super(`${file}${revision === null ? "" : `, revision ${revision}`}: ${problem}: ${DAMAGE_ADVICE}`);
    this.file = file;
    this.revision = revision;
    this.problem = problem;
  }
}

/** The system could not read the store's file. The caller must end the process: a read of the mapping would kill it. */
export class StoreUnreadableError extends Error {
  override readonly name: string = "StoreUnreadableError";
  /** The errno code, such as `EIO`. */
  readonly code: string;
  readonly path: string;

  constructor(path: string, code: string, cause: unknown) {
    super(`${path} cannot be read (${code})`, { cause });
    this.code = code;
    this.path = path;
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

/** This server is too far behind to use a snapshot, because the sender has purged deletions that it missed. */
export class DeletionsLostError extends SnapshotError {
  constructor() {
    super(
      "this server's data is too old to catch up, because the other servers have purged deletions that it missed; replace it like a failed server",
    );
  }
}

/**
 * A checkpoint could not be written. Its data is still in memory.
 *
 * `ENOSPC` means that the disk is full, and the checkpoint can be retried later. `EIO` covers all other failures. The
 * caller must then end the process, because the state of the disk is unknown.
 */
export class CheckpointError extends Error {
  override readonly name: string = "CheckpointError";
  readonly code: "ENOSPC" | "EIO";

  constructor(code: "ENOSPC" | "EIO", problem: string, cause?: unknown) {
    super(problem, { cause });
    this.code = code;
  }
}
