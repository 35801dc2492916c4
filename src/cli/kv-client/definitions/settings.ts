import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addSettings(program: Command, run: Runner): void {
  program
    .command("settings [name=value...]")
    .summary("Show or change the limits of the cluster.")
    .description(
      "Show the cluster's limits and current usage, or change limits without a restart. Examples: history-size=1GiB, history-age=24h, history-changes=1000000, quota=8GiB. The value none removes a limit, and default sets it to its default value. preferred-leaders=1,2 names the servers that should lead. time-and-author=on is needed only if a cluster of release 1.4 does not record when and by whom each key is changed; it cannot be undone.",
    )
    .action(run(() => import("../commands/settings.ts"), "settings"));
}
