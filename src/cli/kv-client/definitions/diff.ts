import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { excludeOption } from "./shared-options.ts";

export function addDiff(program: Command, run: Runner): void {
  program
    .command("diff <key>")
    .summary("Print what changed between two revisions.")
    .description(
      "Compare a key, or all keys with a prefix, between two revisions. The output is a unified diff.",
    )
    .argument(
      "[from]",
      "the older revision, or 0 for the empty store (default for one key: the revision before its last change)",
      integerParser(0),
    )
    .argument("[to]", "the newer revision (default: the current revision)", integerParser(1))
    .option("--prefix", "treat KEY as a prefix")
    .addOption(excludeOption("leave out matching keys"))
    .action(run(() => import("../commands/diff.ts"), "diff"));
}
