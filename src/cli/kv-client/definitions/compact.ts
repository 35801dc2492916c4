import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOrTimeParser } from "../time/time-text.ts";

export function addCompact(program: Command, run: Runner): void {
  program
    .command("compact")
    .alias("compaction")
    .summary("Discard old history.")
    .description(
      "Discard the history before a revision, and free its disk space. Afterwards, only that revision and later revisions can be read.",
    )
    .addArgument(
      new Argument("<revision>", "the oldest revision to keep, or a time such as 7d").argParser(
        revisionOrTimeParser(1),
      ),
    )
    .action(run(() => import("../commands/compact.ts"), "compact"));
}
