import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addWhoami(program: Command, run: Runner): void {
  program
    .command("whoami")
    .description("Print who the servers take you for, and your rights.")
    .action(run(() => import("../commands/whoami.ts"), "whoami"));
}
