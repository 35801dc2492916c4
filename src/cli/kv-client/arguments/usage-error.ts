import type { Command, CommanderError } from "commander";

/** The error for a command line that commander cannot parse. */
export class UsageError extends Error {
  override readonly name: string = "UsageError";
  /** The command whose arguments are invalid. */
  readonly command: Command;
  readonly problem: CommanderError;

  constructor(command: Command, problem: CommanderError) {
    super(problem.message, { cause: problem });
    this.command = command;
    this.problem = problem;
  }
}
