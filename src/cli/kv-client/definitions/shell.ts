import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addShell(program: Command, run: Runner): void {
  program
    .command("shell")
    .summary("Run commands interactively or from a script.")
    .description(
      "Read commands from the terminal or standard input, and run them over one connection. The options given here apply to every command. A script stops at the first command that fails.\n\nQuotes work as in a Unix shell, but nothing is expanded. Put JSON in single quotes. To finish the input of txn or put KEY -, enter the word end on its own line, or press Ctrl-D.\n\nCtrl-C cancels a command. Enter exit or press Ctrl-D to leave. A line that starts with a space is not saved in the history.",
    )
    .action(run(() => import("../commands/shell.ts"), "shell"));
}
