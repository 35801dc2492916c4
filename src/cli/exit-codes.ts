/** The exit codes of commands. Scripts rely on them, so a number never changes its meaning. */
export const ExitCode = {
  /** The command succeeded. */
  DONE: 0,
  /**
   * The answer is no: the key does not exist, the condition of a write does not hold, a snapshot file is
   * damaged, or a command that was run for a change failed.
   */
  NO: 1,
  /** The command line is invalid. */
  USAGE: 2,
  /** No server or quorum responded in time. The message states whether a write may have been applied. */
  UNAVAILABLE: 3,
  /** The servers rejected the request, for example as invalid or too large. A retry would not help. */
  REFUSED: 4,
  /** A lock was lost while it was needed, so another client may hold it now. */
  LOCK_LOST: 5,
  /** A bulk command did only part of its job. Standard error lists the keys that it skipped. */
  INCOMPLETE: 6,
  /** A fault in the program itself (sysexits.h: EX_SOFTWARE). */
  INTERNAL: 70,
  /** Standard output could not be written, but the operation may have succeeded (sysexits.h: EX_IOERR). */
  OUTPUT_FAILED: 74,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** The exit code after an interruption. Shells use 128 plus the number of the signal, which is 2 for SIGINT. */
export const EXIT_INTERRUPTED = 130;

/** An error that ends a command with a one-line message and an exit code. */
export class CommandFailure extends Error {
  override readonly name: string = "CommandFailure";
  readonly exitCode: ExitCode;
  /** Distinguishes failures with the same exit code in JSON output. It is undefined if the code is unambiguous. */
  readonly status: string | undefined;

  constructor(exitCode: ExitCode, message: string, status?: string) {
    super(message);
    this.exitCode = exitCode;
    this.status = status;
  }
}

/** Ends a command silently, with the exit code of a child process. */
export class CommandEnd extends Error {
  override readonly name: string = "CommandEnd";
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}
