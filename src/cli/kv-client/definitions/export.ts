import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import {
  conventionOption,
  excludeOption,
  excludeOptionalOption,
  rawPrefixOption,
  revisionOption,
  serializableOption,
  withoutLocksOption,
} from "./shared-options.ts";

export function addExport(program: Command, run: Runner): void {
  program
    .command("export [file]")
    .summary("Export keys and values to a text file or a directory.")
    .description(
      'Write the keys of one revision to FILE or standard output, with one JSON object per line: {"key":…,"value":…}. Bytes that are not UTF-8 use keyHex and valueHex. An expiring key also has ttlMs. The first and last lines have a field "export", which records the prefix and shows that the file is complete.\n\nWith --format, write the keys under --prefix as the configuration file that import --format has stored.',
    )
    .addOption(
      new Option(
        "--format <format>",
        "write a configuration file of this format, with names that lack the prefix",
      )
        .choices(["env", "json", "yaml"] as const)
        .conflicts(["dir", "plain"]),
    )
    .addOption(conventionOption())
    .addOption(
      new Option(
        "--reader <program>",
        "with --format=env, the program that reads the file, if a value has no form that all read alike",
      ).choices(["compose", "shell", "node", "python"] as const),
    )
    .option("--with-expiring", "with --format, also export keys that have a lease")
    .option("--prefix <prefix>", "export only keys with this prefix")
    .addOption(rawPrefixOption())
    .addOption(excludeOption("skip matching keys"))
    .addOption(excludeOptionalOption())
    .option("--strict", "refuse an empty export even if it replaces no file")
    .option(
      "--dir <directory>",
      "write one file per key, named without the prefix, into this empty directory",
    )
    .option("--plain", "omit the marks and the fields isLock and isExpiryUnknown, for grep")
    .addOption(
      new Option(
        "--from-backup <backup>",
        "read this backup file, or standard input with -, instead of a cluster",
      ).conflicts(["revision", "serializable"]),
    )
    .addOption(withoutLocksOption("leave out the keys of locks and elections, instead of marking them"))
    .addOption(revisionOption())
    .addOption(serializableOption())
    .action(run(() => import("../commands/export.ts"), "exportPairs"));
}
