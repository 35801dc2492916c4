/**
 * The command-line programs. Each has a subfolder, and the loose files are shared helpers and the entry points of `npm
 * start` and of embedded servers. Start reading at a subfolder's `program.ts`. This file has the argument parsing that
 * the programs share.
 */
import { type Command, CommanderError, InvalidArgumentError } from "commander";

/**
 * Parses the arguments and runs the action. Resolves normally after `--help` and `--version`.
 *
 * @param program  a program on which `exitOverride` was called
 * @throws CommanderError for invalid usage, which `usageText` turns into one line
 */
export async function parseCommandLine(program: Command, args: readonly string[]): Promise<void> {
  try {
    await program.parseAsync(args, { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError && error.exitCode === 0)) throw error;
  }
}

/** Returns a parser for an option whose value is a whole number from `min` to `max`. */
export function integerParser(min: number, max: number = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    const limits = max === Number.MAX_SAFE_INTEGER ? `, ${min} or more` : ` from ${min} to ${max}`;
    throw new InvalidArgumentError(`It must be a whole number${limits}.`);
  };
}
