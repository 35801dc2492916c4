import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addWhoami(program: Command, run: Runner): void {
  program
    .command("whoami")
    .description("Print your identity and your permissions.")
    .action(run(() => import("../commands/whoami.ts"), "whoami"));
}
