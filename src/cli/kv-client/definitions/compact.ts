import { integerParser } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addCompact(program: Command, run: Runner): void {
  program
    .command("compact")
    .alias("compaction")
    .summary("Give up old history.")
    .description(
      "Give up the history before a revision, which frees its disk space. From then on the store can be read as of that revision and later ones.",
    )
    .addArgument(new Argument("<revision>", "the oldest revision to keep").argParser(integerParser(1)))
    .action(run(() => import("../commands/compact.ts"), "compact"));
}
