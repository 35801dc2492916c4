import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ttlOption } from "./shared-options.ts";

export function addElect(program: Command, run: Runner): void {
  program
    .command("elect <name> <value> [words...]")
    .usage("[options] <name> <value> [-- <command...>]")
    .summary("Stand for election, and lead.")
    .description(
      "Stand for election, and lead until the program is stopped. Prints the ticket once elected. The value identifies this candidate to observers. With a command after --, run that once elected, as lock does, and lead until it ends.",
    )
    .addOption(ttlOption("how long the others wait for a leader that has gone silent"))
    .action(run(() => import("../commands/elect.ts"), "elect"));
  program
    .command("observe <name>")
    .summary("Print who leads, and each change.")
    .description(
      "Print the value of the leader, and a new line whenever another one leads. The line is empty when nobody leads.",
    )
    .option("--once", "print only the current leader; exit code 1 if there is none")
    .action(run(() => import("../commands/elect.ts"), "observe"));
}
