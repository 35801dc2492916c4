import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption, withLocksOption, withoutLocksOption } from "./shared-options.ts";

export function addRange(program: Command, run: Runner): void {
  program
    .command("range [start] [end]")
    .alias("scan")
    .summary("Print keys and their values.")
    .description(
      "Print the keys from START up to but not including END, with one key and its value per line. Control characters are escaped.",
    )
    .option("--prefix <prefix>", "print the keys with this prefix, instead of START and END")
    .option("--limit <number>", "print at most this many keys", integerParser(1))
    .option("--keys-only", "print the keys without their values")
    .option("--reverse", "print in descending key order")
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/range.ts"), "range"));
}
