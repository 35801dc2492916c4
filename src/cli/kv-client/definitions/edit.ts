import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addEdit(program: Command, run: Runner): void {
  program
    .command("edit <key>")
    .summary("Change a value in your editor.")
    .description(
      "Open the value in $VISUAL or $EDITOR, and write it unless somebody else has changed the key meanwhile. If it is not written, what you typed stays in a file. The key keeps its time to live. A newline that the editor adds at the end is taken off again.",
    )
    .action(run(() => import("../commands/edit.ts"), "edit"));
}
