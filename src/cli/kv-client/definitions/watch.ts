import { collectValues, durationParser } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOrTimeParser } from "../time/time-text.ts";
import { fallbackFileOption, withLocksOption, withoutLocksOption } from "./shared-options.ts";

const DEBOUNCE_MAX_MS = 3_600_000;

export function addWatch(program: Command, run: Runner): void {
  program
    .command("watch [words...]")
    .usage("[options] [<key> | <start> <end>] [-- <command...>]")
    .summary("Print changes, or run a command for each.")
    .description(
      `Print each change of a key, of the keys from START up to but not including END, or of all keys. Each line contains the kind (put or delete), the revision, the key and the value.

With a command after --, run the command for each change instead. It receives the value on standard input, and these variables:
  SUNDIAL_KIND, SUNDIAL_REVISION
  SUNDIAL_KEY, SUNDIAL_VALUE                set only if they are text
  SUNDIAL_KEY_BASE64, SUNDIAL_VALUE_BASE64  a value above 64 KiB is omitted
  SUNDIAL_POSITION                          pass it to --after to resume after this run

If the command fails, the watch exits with 1, so that no change is skipped. With --with-state, --debounce or --format, it reports the failure instead, and runs the command again after a pause or at the next change.`,
    )
    .option(
      "--prefix <prefix>",
      "watch the keys with this prefix; with --format, later prefixes override earlier ones",
      collectValues,
    )
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .option(
      "--from <revision>",
      "start at this revision or time, such as 10m, instead of at the next change",
      revisionOrTimeParser(1),
    )
    .option("--with-state", "first print the existing keys, as lines of the kind state")
    .option("--after <position>", "resume after this position from an earlier watch of the same keys")
    .option(
      "--marks",
      "also print the position once the watch is established (ready) and after each revision (end)",
    )
    .option(
      "--batch",
      "run the command once for the initial state and once per revision, with the change lines on standard input",
    )
    .option(
      "--debounce <time>",
      "like --batch, but run the command once per burst: when no change has arrived for this time, or after ten times this time at the latest",
      durationParser(1, DEBOUNCE_MAX_MS),
    )
    .addOption(
      new Option(
        "--format <format>",
        "give the command the whole document under --prefix on standard input, at the start and after each change",
      )
        .choices(["json"])
        .conflicts(["from", "after", "withLocks"]),
    )
    .addOption(fallbackFileOption())
    .action(run(() => import("../commands/watch.ts"), "watch"));
}
