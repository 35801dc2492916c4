import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addStatus(program: Command, run: Runner): void {
  program
    .command("status")
    .summary("Show the state of the cluster.")
    .description("Show the state of each server, and say whether the cluster is healthy or what to do.")
    .option("--check", "only say whether anything is wrong, and exit with 1 if so")
    .option("--watch", "show it again every 2 seconds, until Ctrl-C")
    .action(run(() => import("../commands/status.ts"), "status"));
}
