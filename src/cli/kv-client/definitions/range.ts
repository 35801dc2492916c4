import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption } from "./shared-options.ts";

export function addRange(program: Command, run: Runner): void {
  program
    .command("range [start] [end]")
    .alias("scan")
    .summary("Print keys and their values.")
    .description(
      "Print the keys from START up to but not including END, and their values, one pair on a line. Control characters are escaped.",
    )
    .option("--prefix <prefix>", "all keys that begin with this, instead of START and END")
    .option("--limit <number>", "print at most this many pairs", integerParser(1))
    .option("--keys-only", "print the keys without their values")
    .option("--reverse", "from the last key to the first")
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/range.ts"), "range"));
}
