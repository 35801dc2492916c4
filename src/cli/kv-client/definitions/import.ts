import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addImport(program: Command, run: Runner): void {
  program
    .command("import [file]")
    .summary("Read what export, etcdctl or consul wrote, or a directory.")
    .description(
      "Put the pairs of a file of export, etcdctl get -w json or consul kv export; or the files of a directory. All of it is checked before anything is written. Values that are there already are not written, so running it again finishes an import that was interrupted.",
    )
    .option("--prefix <prefix>", "only keys that begin with this; a directory stands for it")
    .option("--add-prefix <prefix>", "put this before each key, ahead of the check of --prefix")
    .option(
      "--delete-others",
      "delete keys under --prefix, or else --add-prefix, that the input lacks, except those that expire",
    )
    .option("--with-expiring", "also put keys that had a lease; they get none")
    .option("--empty-values", "take a file of etcdctl in which no key has a value")
    .option("--dry-run", "print what would change, and change nothing")
    .action(run(() => import("../commands/import.ts"), "importPairs"));
}
