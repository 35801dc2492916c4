import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption, withLocksOption, withoutLocksOption } from "./shared-options.ts";

export function addGet(program: Command, run: Runner): void {
  program
    .command("get <key> [keys...]")
    .alias("cat")
    .summary("Print the value of a key.")
    .description(
      "Print the value of a key, followed by a newline. Several keys are read at the same revision and printed in the format of range.",
    )
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .addOption(revisionOption())
    .addOption(serializableOption())
    .option(
      "--metadata",
      "also print the key's revisions, size and time to live; on a terminal and in JSON, the time and author of its last change too",
    )
    .option("--prefix", "treat KEY as a prefix, like range --prefix")
    .option("--raw", "print only the bytes of the value, without the newline")
    .action(run(() => import("../commands/get.ts"), "get"));
}
