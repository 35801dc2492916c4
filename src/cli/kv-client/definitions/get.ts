import type { Command } from "commander";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption } from "./shared-options.ts";

export function addGet(program: Command, run: Runner): void {
  program
    .command("get <key>")
    .alias("cat")
    .summary("Print the value of a key.")
    .description("Print the value of a key as it is, followed by a newline.")
    .addOption(revisionOption())
    .addOption(serializableOption())
    .option("--metadata", "print the revisions of the key, too")
    .option("--raw", "print only the bytes of the value, without the newline")
    .action(run(() => import("../commands/get.ts"), "get"));
}
