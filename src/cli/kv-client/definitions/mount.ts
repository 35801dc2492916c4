import { integerParser } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption } from "./shared-options.ts";

export function addMount(program: Command, run: Runner): void {
  program
    .command("mount <directory>")
    .summary("Show the keys as files that can be read.")
    .description(
      "Show the keys as files in DIRECTORY, read only, until the command is stopped. The past is in .at/REVISION. Whoever --mode lets in reads with the rights of --certs. Mounting takes root and Linux: otherwise the command for root is printed.",
    )
    .option("--prefix <text>", "show only keys that begin with this, such as app/, and without it")
    .addOption(revisionOption())
    .addOption(
      new Option(
        "--mode <mode>",
        "who may read beside root: you, your group too, or all users of this machine",
      )
        .choices(["400", "440", "444"])
        .default("400"),
    )
    .option(
      "--port <number>",
      "of the NFS server on 127.0.0.1 (default: always the same for a directory)",
      integerParser(1, 65_535),
    )
    .action(run(() => import("../commands/mount.ts"), "mount"));
}
