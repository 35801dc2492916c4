import { integerParser } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import {
  excludeOption,
  revisionOption,
  serializableOption,
  withLocksOption,
  withoutLocksOption,
} from "./shared-options.ts";

export function addLs(program: Command, run: Runner): void {
  program
    .command("ls [prefix]")
    .aliases(["list", "keys"])
    .summary("List keys like files in a directory.")
    .description(
      "List the keys with a prefix like files in a directory. Keys that are identical up to the next / are grouped into one line. The alias keys also accepts a pattern with * and ?.",
    )
    .option("-l, --long", "also print each key's size, revisions, version and time to live")
    .option("--separator <character>", "group keys by this character instead of /")
    .addOption(new Option("-R, --recursive", "print every key, without grouping").conflicts("separator"))
    .option("--reverse", "list in descending key order")
    .option("--limit <number>", "print at most this many lines", integerParser(1))
    .addOption(excludeOption("leave out matching keys and levels"))
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/ls.ts"), "ls"));
}
