import { integerParser } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { revisionOption, withLocksOption, withoutLocksOption } from "./shared-options.ts";

export function addMount(program: Command, run: Runner): void {
  program
    .command("mount <directory>")
    .summary("Mount the keys as read-only files.")
    .description(
      "Mount the keys as read-only files in DIRECTORY until interrupted. Earlier revisions are under .at/REVISION. Every user that --mode admits reads with the permissions of --certs. Mounting requires root on Linux. Otherwise, kv_client serves the files and prints the mount command for root to run.",
    )
    .option(
      "--prefix <text>",
      "show only the keys with this prefix, such as app/, and remove it from the file names",
    )
    .addOption(withLocksOption())
    .addOption(withoutLocksOption())
    .addOption(revisionOption())
    .addOption(
      new Option(
        "--mode <mode>",
        "who can read besides root: you (400), your group too (440), or all local users (444)",
      )
        .choices(["400", "440", "444"])
        .default("400"),
    )
    .option(
      "--port <number>",
      "port of the NFS server on 127.0.0.1 (default: derived from the directory's path, and below 1024 for root)",
      integerParser(1, 65_535),
    )
    .action(run(() => import("../commands/mount.ts"), "mount"));
}
