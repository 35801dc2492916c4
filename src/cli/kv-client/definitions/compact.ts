import { integerParser } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addCompact(program: Command, run: Runner): void {
  program
    .command("compact")
    .alias("compaction")
    .summary("Discard old history.")
    .description(
      "Discard the history before a revision, and free its disk space. Afterwards, only that revision and later revisions can be read.",
    )
    .addArgument(new Argument("<revision>", "the oldest revision to keep").argParser(integerParser(1)))
    .action(run(() => import("../commands/compact.ts"), "compact"));
}
