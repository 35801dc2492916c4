import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ttlOption } from "./shared-options.ts";

export function addElect(program: Command, run: Runner): void {
  program
    .command("elect <name> [value] [words...]")
    .usage("[options] <name> [value] [-- <command...>]")
    .summary("Campaign in a leader election.")
    .description(
      "Wait to be elected, print the ticket (the fencing token), and remain the leader until interrupted. VALUE identifies this candidate to observers, and is the host name and process ID by default. With a command after --, run the command as lock does, and resign when it exits.",
    )
    .option("--value <value>", "the same as VALUE, as in lock")
    .addOption(ttlOption("time after which an unresponsive leader loses its leadership"))
    .action(run(() => import("../commands/elect.ts"), "elect"));
  program
    .command("observe <name>")
    .summary("Follow the leader of an election.")
    .description(
      "Print the leader's value, and another line each time the leader changes. An empty line means that there is no leader.",
    )
    .option("--once", "print the current leader and exit; the exit code is 1 if there is no leader")
    .action(run(() => import("../commands/elect.ts"), "observe"));
}
