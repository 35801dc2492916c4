import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addClients(program: Command, run: Runner): void {
  program
    .command("clients")
    .summary("Show who uses the cluster.")
    .description(
      "Show the connections, watches and recent calls of each user and address, summed over all servers, busiest first. This needs the admin permission.",
    )
    .action(run(() => import("../commands/clients.ts"), "clients"));
}
