import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addDiff(program: Command, run: Runner): void {
  program
    .command("diff <key>")
    .summary("Print what changed between two revisions.")
    .description(
      "Print the differences of a key, or of all keys with a prefix, between two revisions, as diff -u does.",
    )
    .argument(
      "[from]",
      "a revision; 0: before the first. Default for one key: before its last change",
      integerParser(0),
    )
    .argument("[to]", "a revision. Default: the current one", integerParser(1))
    .option("--prefix", "all keys that begin with KEY")
    .action(run(() => import("../commands/diff.ts"), "diff"));
}
