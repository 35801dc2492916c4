import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { typeOption } from "./shared-options.ts";

export function addEdit(program: Command, run: Runner): void {
  program
    .command("edit <key>")
    .summary("Change a value in your editor.")
    .description(
      "Open a value in $VISUAL or $EDITOR, and write it back unless another client has changed the key in the meantime. If the write fails, your changes are kept in a file. The key keeps its time to live. A final newline that the editor adds is removed.",
    )
    .addOption(typeOption())
    .action(run(() => import("../commands/edit.ts"), "edit"));
}
