import type { Command, CommanderError } from "commander";

/** A command line that makes no sense to commander. */
export class UsageError extends Error {
  override readonly name: string = "UsageError";
  /** The command that did not understand its arguments. */
  readonly command: Command;
  readonly problem: CommanderError;

  constructor(command: Command, problem: CommanderError) {
    super(problem.message, { cause: problem });
    this.command = command;
    this.problem = problem;
  }
}
