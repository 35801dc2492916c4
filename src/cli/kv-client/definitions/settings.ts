import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addSettings(program: Command, run: Runner): void {
  program
    .command("settings [name=value...]")
    .summary("Show or change the limits of the cluster.")
    .description(
      "Show the limits of the cluster and how much of each is used, or change some of them while the cluster runs: history-size=1GiB, history-age=24h, history-changes=1000000, quota=8GiB. The value none removes a limit.",
    )
    .action(run(() => import("../commands/settings.ts"), "settings"));
}
