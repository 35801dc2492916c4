import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, serializableOption } from "./shared-options.ts";

export function addExport(program: Command, run: Runner): void {
  program
    .command("export [file]")
    .summary("Write keys and values to a file that people can read.")
    .description(
      'Write the pairs of one revision as JSON lines, to FILE or standard output: {"key":…,"value":…}, or keyHex and valueHex for bytes that are not UTF-8. A key that expires also has ttlMs.',
    )
    .option("--prefix <prefix>", "only keys that begin with this")
    .option(
      "--dir <directory>",
      "write a file for each key into this empty directory, which stands for the prefix",
    )
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/export.ts"), "exportPairs"));
}
