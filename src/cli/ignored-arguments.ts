/** Rejects the command lines that commander would accept although a part of them has no effect. */
import type { EventEmitter } from "node:events";
import type { Command, Option } from "commander";

/**
 * Adds the checks to a command, and to the subcommand that is run.
 * @param words  the whole command line
 * @param repeatable  the names of the options that may be repeated, besides those that collect an array
 */
export function rejectIgnoredArguments(
  command: Command,
  words: readonly string[],
  repeatable: readonly string[],
): void {
  rejectLostOptions(command, words);
  rejectRepeatedOptions(command, repeatable);
  rejectHelpAsValue(command, words);
  command.hook("preSubcommand", (_command, subcommand) =>
    rejectIgnoredArguments(subcommand, words, repeatable),
  );
}

/** Returns an option's long flags. Commander stores the first of two, such as `--at`, as the short flag. */
export function longFlagsOf({ short, long }: Pick<Option, "short" | "long">): string[] {
  return [short, long].filter((flag): flag is string => flag?.startsWith("--") === true);
}

/** commander accepts any word as a value, so `--exclude $UNSET --dry-run` would otherwise not be a dry run. */
function rejectLostOptions(command: Command, words: readonly string[]): void {
  for (const option of command.options.filter(({ required }) => required)) {
    command.on(`option:${option.name()}`, (value: string) => {
      const joined = option.long === undefined ? option.short + value : `${option.long}=${value}`;
      const isOption =
        value === "--help" || command.options.flatMap(longFlagsOf).includes(value.split("=")[0]!);
      if (isOption && !words.includes(joined))
        command.error(
          `error: ${flagOf(option)} needs a value, but is followed by ${value}; if that is the value, write ${joined}`,
        );
    });
  }
}

function rejectRepeatedOptions(command: Command, repeatable: readonly string[]): void {
  // An option and its negation, such as `--wait` and `--no-wait`, share an attribute.
  const given = new Map<string, { readonly option: Option; readonly value: unknown }>();
  for (const option of command.options.filter((one) => !repeatable.includes(one.name()))) {
    command.on(`option:${option.name()}`, (value: unknown) => {
      const first = given.getOrInsert(option.attributeName(), { option, value });
      if (first.option !== option)
        command.error(`error: ${flagOf(first.option)} contradicts ${flagOf(option)}; remove one of them`);
      if (first.value !== value && !Array.isArray(command.getOptionValue(option.attributeName())))
        command.error(`error: ${flagOf(option)} takes one value, but is given twice; remove one of them`);
    });
  }
}

/** Help and version end with exit code 0, so a script could not tell that `put KEY "$value"` has written nothing. */
function rejectHelpAsValue(command: Command, words: readonly string[]): void {
  const reject = (problem: string): never =>
    command.error(
      `error: ${problem}, so the command was not run; write -- before a value that begins with a dash`,
    );
  command.on("beforeHelp", ({ error }: { error: boolean }) => {
    if (error || command.commands.length > 0) return;
    const takesAnyWord = command.registeredArguments.some(({ argChoices }) => argChoices === undefined);
    if (command.parent !== null && takesAnyWord && command.args.length > 1)
      reject("-h and --help ask for the help");
    // In related programs, -h names a host or a header file.
    if (command.parent === null && words.length > 1 && !words.includes("--help"))
      command.error("error: -h asks for the help, and takes no other arguments");
  });
  (command as unknown as EventEmitter).prependListener("option:version", () => {
    const names = command.commands.flatMap((subcommand) => [subcommand.name(), ...subcommand.aliases()]);
    const isAsked = words.includes("-V") || words.includes("--version");
    if (isAsked && words.some((word) => names.includes(word))) reject("-V and --version ask for the version");
  });
}

function flagOf({ long, short }: Option): string | undefined {
  return long ?? short;
}
