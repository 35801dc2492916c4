import { integerParser } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import {
  diffOption,
  excludeOption,
  excludeOptionalOption,
  exitCodeOption,
  rawPrefixOption,
  strictOption,
} from "./shared-options.ts";

export function addImport(program: Command, run: Runner): void {
  program
    .command("import [files...]")
    .summary("Import keys from a file or a directory.")
    .description(
      'Import lines such as {"key":"…","value":"…"}, the output of kv_client export, etcdctl get -w json or consul kv export, or the files of a directory. Or import a configuration file: {"db":{"host":"x"}} becomes the key db/host. Its format comes from --format, or from a name that ends in .yaml, .yml, .json, .env, .toml or .properties. Several configuration files are merged, and later ones win. To store a whole file under one key, use put KEY - < FILE.\n\nThe whole change is checked before the first write. Only keys that differ are written, so running the command again finishes an interrupted import.',
    )
    .addOption(
      new Option("--format <format>", "read a configuration file of this format").choices([
        "env",
        "json",
        "properties",
        "toml",
        "yaml",
      ] as const),
    )
    .option(
      "--document <number>",
      "read this document of a YAML or .properties file, counted from 1; later ones override earlier ones",
      (text: string, earlier: readonly number[] | undefined) => [...(earlier ?? []), integerParser(1)(text)],
    )
    .addOption(
      new Option(
        "--references <meaning>",
        "with --format=env, expand $NAME and $$ from earlier lines and files, or keep them as text",
      ).choices(["expand", "text"] as const),
    )
    .option("--prefix <prefix>", "import only keys with this prefix; for a directory, the prefix of its keys")
    .option("--strip-prefix <prefix>", "remove this prefix from each key, and skip keys without it")
    .option(
      "--add-prefix <prefix>",
      "prepend this to each key, after --strip-prefix and before --prefix is checked",
    )
    .addOption(rawPrefixOption())
    .addOption(excludeOption("neither write nor delete matching keys"))
    .addOption(excludeOptionalOption())
    .option(
      "--delete-others",
      "delete permanent keys that are missing from the input, within the prefix that it covers",
    )
    .option("--whole-store", "allow an empty prefix, and --delete-others without a prefix")
    .option("--assume-complete", "accept empty input, empty directories, or an export that lacks lines")
    .option("--with-expiring", "also import keys that had a lease, as permanent keys")
    .option("--with-hidden", "also import the hidden and backup files of a directory")
    .option("--assume-permanent", "also import keys whose expiry the input does not show")
    .option("--empty-values", "accept an etcdctl file in which all values are empty")
    .option("--trim-newline", "remove one trailing newline from each value")
    .option(
      "--assume-no-locks",
      "treat keys of unknown expiry that look like lock keys as permanent numbered keys",
    )
    .option(
      "--if-revision <revision>",
      "write nothing if a key of the import has changed after this revision, which a dry run prints",
      integerParser(0),
    )
    .option(
      "--check <command>",
      "give the resulting document to this shell command as JSON, and write only if it succeeds",
    )
    .addOption(strictOption())
    .option("--dry-run", "print the changes without making them")
    .addOption(diffOption())
    .addOption(exitCodeOption())
    .action(run(() => import("../commands/import.ts"), "importPairs"));
}
