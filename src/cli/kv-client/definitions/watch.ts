import { durationParser, integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

const DEBOUNCE_MAX_MS = 3_600_000;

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
    .option(
      "--debounce <time>",
      "like --batch, but run the command once for a burst of changes: after no change for this long, or at the latest after ten times this long",
      durationParser(1, DEBOUNCE_MAX_MS),
    )
    .action(run(() => import("../commands/watch.ts"), "watch"));
}
