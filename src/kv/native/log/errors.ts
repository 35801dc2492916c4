import { DAMAGE_ADVICE } from "../../platform/server-error.ts";

/**
 * The log on disk is corrupt, and none of it may be served. The files were left unchanged. A torn last frame is normal
 * after a crash, and does not cause this error.
 */
export class LogDamagedError extends Error {
  override readonly name: string = "LogDamagedError";
  readonly code = "LOG_DAMAGED";
  /** Path of the segment. */
  readonly file: string;
  /** The offset in the file at which the damage begins. */
  readonly offset: number;
  readonly problem: string;

  constructor(file: string, offset: number, problem: string) {
    super(`${file}, byte ${offset}: ${problem}; nothing was changed on disk: ${DAMAGE_ADVICE}`);
    this.file = file;
    this.offset = offset;
    this.problem = problem;
  }
}

/**
 * A log that must exist is missing. None was created: the next start would mistake it for the missing one.
 */
export class LogGoneError extends Error {
  override readonly name: string = "LogGoneError";
}

/** The entries were truncated while they were read, and no longer belong to this log. */
export class EntriesGoneError extends Error {
  override readonly name: string = "EntriesGoneError";
}
