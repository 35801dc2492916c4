import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addShell(program: Command, run: Runner): void {
  program
    .command("shell")
    .summary("Type commands one after the other, with history and completion.")
    .description(
      "Read commands and run them over one connection, with the options that are given here. Quotes work as in a shell, but nothing is expanded. Ctrl-C ends a command; exit or Ctrl-D ends the session. The line end, or Ctrl-D, ends the input of txn. A line that begins with a space stays out of the history. Commands from a pipe end with the first that fails.",
    )
    .action(run(() => import("../commands/shell.ts"), "shell"));
}
