import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addTtl(program: Command, run: Runner): void {
  program
    .command("ttl <key>")
    .description('Print a key\'s remaining time to live, or "none".')
    .action(run(() => import("../commands/ttl.ts"), "ttl"));
}
