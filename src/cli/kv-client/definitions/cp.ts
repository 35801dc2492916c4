import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { rawPrefixOption } from "./shared-options.ts";

export function addCp(program: Command, run: Runner): void {
  for (const [name, verb] of [
    ["cp", "Copy"],
    ["mv", "Move"],
  ] as const)
    program
      .command(`${name} <source> <target>`)
      .summary(`${verb} a key, or all keys with a prefix.`)
      .description(
        `${verb} a key, or all keys with a prefix, in one transaction. If TARGET ends with a slash, a single key keeps its name under TARGET. The target expires when the source would. Lock keys are skipped.`,
      )
      .option("--prefix", "select all keys that start with SOURCE, and replace that prefix with TARGET")
      .addOption(rawPrefixOption())
      .option("--whole-store", "with --prefix, allow an empty TARGET, which is the top level of the store")
      .option("--if-absent", "fail if a target key exists")
      .option("--batches", "allow several transactions for a large prefix; this is not atomic")
      .option("--dry-run", "print the changes without making them")
      .action(run(() => import("../commands/cp.ts"), "cp"));
}
