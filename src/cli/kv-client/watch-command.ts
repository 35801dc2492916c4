import type { Command } from "commander";
import type { Runner } from "./command-context.ts";
import type { WatchOptions } from "./commands/watch.ts";
import { integerParser } from "./option-values.ts";

export function addWatch(program: Command, run: Runner): void {
  program
    .command("watch [words...]")
    .usage("[options] [<key> | <start> <end>] [-- <command...>]")
    .summary("Print changes, or run a command for each.")
    .description(
      `Print each change of a key, of the keys from START up to but not including END, or of all keys. A line has put or delete, the revision, the key and the value.

With a command after --, run that for each change instead. It gets the value on standard input, and these variables:
  SUNDIAL_KIND, SUNDIAL_REVISION
  SUNDIAL_KEY, SUNDIAL_VALUE                if they are text
  SUNDIAL_KEY_BASE64, SUNDIAL_VALUE_BASE64  the value up to 64 KiB
  SUNDIAL_POSITION                          for --after, once this run has succeeded`,
    )
    .option("--prefix <prefix>", "only keys that begin with this")
    .option(
      "--from <revision>",
      "begin with the changes of this revision, not with the next change",
      integerParser(1),
    )
    .option("--with-state", "begin with the pairs that exist now, in lines that begin with state")
    .option("--after <position>", "continue after this position of an earlier watch of the same keys")
    .option(
      "--marks",
      "also print a line with a position when the watch stands (ready), and after each revision (end)",
    )
    .option(
      "--batch",
      "run the command once for the state and once for each revision, with their lines on standard input",
    )
    .action(async (words: string[], options: WatchOptions, command: Command) => {
      const { watch } = await import("./commands/watch.ts");
      const typed = (program as Command & { readonly rawArgs: readonly string[] }).rawArgs;
      const { keys, toRun } = atDashes(words, typed, options.prefix !== undefined);
      await run(command, (context) => watch(context, keys, toRun, options));
    });
}

/**
 * Separates the keys from the command to run. commander forgets where `--` stood. If no key stands before
 * `--`, it announces a key that begins with a dash, and the command follows after a second `--`.
 */
export function atDashes(
  words: readonly string[],
  typed: readonly string[],
  hasPrefix: boolean,
): { readonly keys: readonly string[]; readonly toRun: readonly string[] } {
  const keysBefore = (at: number): number => words.length - (typed.length - at - 1);
  const dashes = typed.findIndex(
    (word, at) =>
      word === "--" &&
      keysBefore(at) >= 0 &&
      typed.slice(at + 1).every((later, i) => later === words[keysBefore(at) + i]),
  );
  if (dashes === -1) return { keys: words, toRun: [] };
  const keys = words.slice(0, keysBefore(dashes));
  const rest = words.slice(keys.length);
  if (keys.length > 0 || hasPrefix) return { keys, toRun: rest };
  const again = rest.indexOf("--");
  return again === -1
    ? { keys: rest, toRun: [] }
    : { keys: rest.slice(0, again), toRun: rest.slice(again + 1) };
}

/**
 * The words that follow a command's own arguments, which must stand after `--`.
 * @throws UsageError
 */
export function commandAfterDashes(
  program: Command,
  command: Command,
  words: readonly string[],
): readonly string[] {
  if (words.length === 0) return words;
  const typed = (program as Command & { readonly rawArgs: readonly string[] }).rawArgs;
  // An earlier `--` announces an argument that begins with a dash, and then this one is among the words.
  if (words[0] === "--" && words.length > 1) return words.slice(1);
  if (typed.at(-words.length - 1) === "--") return words;
  const own = command.registeredArguments.length - 1;
  return command.error(
    `error: too many arguments for '${command.name()}'. Expected ${own} arguments but got ${own + words.length}.`,
    { code: "commander.excessArguments" },
  );
}
