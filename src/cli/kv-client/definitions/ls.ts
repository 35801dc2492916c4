import { integerParser } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption } from "./shared-options.ts";

export function addLs(program: Command, run: Runner): void {
  program
    .command("ls [prefix]")
    .aliases(["list", "keys"])
    .summary("Print keys by level, as ls shows files.")
    .description(
      "Print the keys that begin with PREFIX by level, as ls shows files: all keys with the same text up to the next / are one line. Called as keys, it takes a pattern with * and ?, too.",
    )
    .option("-l, --long", "with size, revisions, and the time until a key expires")
    .option("--separator <character>", "the character that ends a level, instead of /")
    .addOption(new Option("-R, --recursive", "print every key, not levels").conflicts("separator"))
    .option("--reverse", "from the last key to the first")
    .option("--limit <number>", "print at most this many lines", integerParser(1))
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/ls.ts"), "ls"));
}
