import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addCp(program: Command, run: Runner): void {
  for (const [name, verb] of [
    ["cp", "Copy"],
    ["mv", "Move"],
  ] as const)
    program
      .command(`${name} <source> <target>`)
      .summary(`${verb} a key, or all with a prefix.`)
      .description(`${verb} a key in one transaction. The target expires when the source would.`)
      .option("--prefix", "all keys that begin with SOURCE get TARGET as their beginning")
      .option("--if-absent", "only if no target exists")
      .action(run(() => import("../commands/cp.ts"), "cp"));
}
