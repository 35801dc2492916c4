import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption } from "./shared-options.ts";

export function addGet(program: Command, run: Runner): void {
  program
    .command("get <key> [keys...]")
    .alias("cat")
    .summary("Print the value of a key.")
    .description(
      "Print the value of a key as it is, followed by a newline. Several keys are read at one revision, and printed as range prints them.",
    )
    .addOption(revisionOption())
    .addOption(serializableOption())
    .option("--metadata", "print its revisions, its size and the time until it expires, too")
    .option("--prefix", "print all keys that begin with KEY, as range --prefix does")
    .option("--raw", "print only the bytes of the value, without the newline")
    .action(run(() => import("../commands/get.ts"), "get"));
}
