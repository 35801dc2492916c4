/** What the exit code of a command says. Scripts rely on it: a number never changes its meaning. */
export const ExitCode = {
  /** It was done. */
  DONE: 0,
  /**
   * The answer is no: the key does not exist, the condition of a write does not hold, a snapshot file is
   * damaged, or a command that was run for a change failed.
   */
  NO: 1,
  /** The command line makes no sense. */
  USAGE: 2,
  /**
   * No server, no majority, or no answer in time; a write may or may not have been applied, and the text says
   * so.
   */
  UNAVAILABLE: 3,
  /** The servers will not do it, however often they are asked: too large, invalid. */
  REFUSED: 4,
  /** A lock was lost while it was needed: what it protects may be somebody else's now. */
  LOCK_LOST: 5,
  /** A bulk command did only part of its job. Standard error lists the keys that it skipped. */
  INCOMPLETE: 6,
  /** A fault in the program itself (sysexits.h: EX_SOFTWARE). */
  INTERNAL: 70,
  /** Standard output could not be written; what was asked for may have been done (sysexits.h: EX_IOERR). */
  OUTPUT_FAILED: 74,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** The exit code after an interruption. Shells use 128 plus the number of the signal, which is 2 for SIGINT. */
export const EXIT_INTERRUPTED = 130;

/** Ends a command: one line for people, and the exit code for scripts. */
export class CommandFailure extends Error {
  override readonly name: string = "CommandFailure";
  readonly exitCode: ExitCode;
  /**
   * Tells scripts that read JSON which of the failures with the same exit code it is; undefined: there is
   * only one.
   */
  readonly status: string | undefined;

  constructor(exitCode: ExitCode, message: string, status?: string) {
    super(message);
    this.exitCode = exitCode;
    this.status = status;
  }
}

/** Ends a command with the exit code of another program, and without a word. */
export class CommandEnd extends Error {
  override readonly name: string = "CommandEnd";
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}
