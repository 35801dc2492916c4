/**
 * The command-line programs. Each has a subfolder, and the loose files are shared helpers and the entry points of `npm
 * start` and of embedded servers. Start reading at a subfolder's `program.ts`. This file has the argument parsing that
 * the programs share.
 */
import { type Command, CommanderError, InvalidArgumentError } from "commander";
import { rejectIgnoredArguments } from "./ignored-arguments.ts";

/**
 * Parses the arguments and runs the action. Resolves normally after `--help` and `--version`.
 *
 * @param program  a program on which `exitOverride` was called
 * @param repeatable  the names of the options that may be repeated, besides those that collect an array
 * @throws CommanderError for invalid usage, which `usageText` turns into one line
 */
export async function parseCommandLine(
  program: Command,
  args: readonly string[],
  repeatable: readonly string[] = [],
): Promise<void> {
  rejectIgnoredArguments(program, args, repeatable);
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
