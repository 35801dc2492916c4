import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { serializableOption } from "./shared-options.ts";

export function addHistory(program: Command, run: Runner): void {
  program
    .command("history <key>")
    .summary("Print the changes of a key.")
    .description(
      "Print the changes of a key, newest first and deletions included, as far as history is kept.",
    )
    .option("--limit <number>", "print at most this many", integerParser(1))
    .option("--revision <revision>", "begin at this revision", integerParser(1))
    .addOption(serializableOption())
    .action(run(() => import("../commands/history.ts"), "history"));
}
