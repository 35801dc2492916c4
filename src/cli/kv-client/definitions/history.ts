import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption } from "./shared-options.ts";

export function addHistory(program: Command, run: Runner): void {
  program
    .command("history <key>")
    .summary("Print the changes of a key.")
    .description(
      "Print the changes of a key, newest first, including deletions. Changes that were compacted are no longer available.",
    )
    .option("-l, --long", "also print the time and author of each change, as on a terminal")
    .option("--limit <number>", "print at most this many changes", integerParser(1))
    .addOption(revisionOption("start at this revision or time, and go back from there"))
    .addOption(serializableOption())
    .action(run(() => import("../commands/history.ts"), "history"));
}
