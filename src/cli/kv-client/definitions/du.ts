import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addDu(program: Command, run: Runner): void {
  program
    .command("du [prefix]")
    .summary("Show which levels use the space.")
    .description(
      "Print the size and the number of keys of each level below a prefix, largest first, and the history's share of the whole store. A level is a group of keys, like a directory. Sizes are the bytes of the current keys and values, which are not downloaded. Keys that you may not read are left out, and the exit code is then 6.",
    )
    .option("--depth <number>", "print levels up to this deep; 0 prints only the total", integerParser(0), 1)
    .option("--separator <character>", "group keys by this character instead of /")
    .action(run(() => import("../commands/du.ts"), "du"));
}
