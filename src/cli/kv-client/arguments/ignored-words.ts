/** Warnings for command lines that are accepted although a part of them has no effect. */
import type { Command } from "commander";
import { typedWords } from "./dashes.ts";

/** The options that may be repeated without a warning, because aliases and wrapper scripts set defaults for them. */
const OVERRIDABLE = ["timeout", "output", "write-out"];

/** Adds a warning during parsing for each single-valued option that is given different values. */
export function warnOfRepeatedOptions(command: Command, warnings: Set<string>): void {
  for (const option of command.options) {
    if (OVERRIDABLE.includes(option.name())) continue;
    let first: string | undefined;
    command.on(`option:${option.name()}`, (value: string | undefined) => {
      first ??= value;
      if (value !== first && !Array.isArray(command.getOptionValue(option.attributeName())))
        warnings.add(`warning: ${option.long} was given more than once; only the last value is used`);
    });
  }
}

/** Returns a warning if the help or version flag that ended `command` may have been meant as a key or a value. */
export function skippedCommandWarning(command: Command, code: string): string | undefined {
  const advice = "so the command was not run; write -- before a key or value that begins with a dash";
  if (code === "commander.helpDisplayed" && command.registeredArguments.length > 0 && command.args.length > 1)
    return `warning: -h and --help print the help, ${advice}`;
  const names = command.commands.flatMap((subcommand) => [subcommand.name(), ...subcommand.aliases()]);
  if (code === "commander.version" && typedWords(command).some((word) => names.includes(word)))
    return `warning: -V and --version print the version, ${advice}`;
  return undefined;
}
