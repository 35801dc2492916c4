import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOrTimeParser } from "../time/time-text.ts";
import {
  excludeOption,
  excludeOptionalOption,
  REVISION_OR_TIME,
  withLocksOption,
  withoutLocksOption,
} from "./shared-options.ts";

export function addDiff(program: Command, run: Runner): void {
  program
    .command("diff <key>")
    .summary("Print what changed between two revisions or times.")
    .description(
      `Compare a key, or all keys with a prefix, between two revisions. The output is a unified diff.\n\n${REVISION_OR_TIME}`,
    )
    .argument(
      "[from]",
      "the older revision, or 0 for the empty store (default for one key: the revision before its last change)",
      revisionOrTimeParser(0),
    )
    .argument("[to]", "the newer revision (default: the current revision)", revisionOrTimeParser(1))
    .option("--prefix", "treat KEY as a prefix")
    .option(
      "--at <revision>",
      "compare this revision or time with the present, like FROM",
      revisionOrTimeParser(0),
    )
    .addOption(excludeOption("leave out matching keys"))
    .addOption(excludeOptionalOption())
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .action(run(() => import("../commands/diff.ts"), "diff"));
}
