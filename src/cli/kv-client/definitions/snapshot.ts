import { DEFAULT_KEEP } from "../../policy.ts";
import { integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { serializableOption } from "./shared-options.ts";

const KEEP_MAX = 1_000_000;

export function addSnapshot(program: Command, run: Runner): void {
  const snapshot = program
    .command("snapshot")
    .summary("Back up the store, or verify a backup.")
    .description(
      "Back up the whole store to a file, or verify a backup. kv_server --restore starts a new cluster from the file.",
    );
  snapshot
    .command("save <file>")
    .description("Save a backup to a file, or to standard output with -.")
    .addOption(serializableOption())
    .option("--without-history", "omit earlier values and deleted keys")
    .action(run(() => import("../commands/snapshot-save.ts"), "snapshotSave"));
  snapshot
    .command("backup <directory>")
    .summary("Save and verify a dated backup, and delete the oldest backups.")
    .description(
      "Save a dated backup in a directory, verify it, and then delete the oldest backups that this command has saved there. Give each backup job its own directory.",
    )
    .option(
      "--keep <number>",
      "number of backups to keep in the directory; if omitted, a larger number from earlier runs applies",
      integerParser(1, KEEP_MAX),
      DEFAULT_KEEP,
    )
    .option(
      "--metrics-file <file>",
      "write the time of the backup to this file, for Prometheus's node exporter",
    )
    .option("--without-history", "omit earlier values and deleted keys")
    .action(run(() => import("../commands/snapshot-backup.ts"), "snapshotBackup"));
  snapshot
    .command("status <file>")
    .description("Verify a whole backup file, or standard input with -, and print a summary.")
    .option(
      "--log-position",
      "print the cluster and the last log entry instead, to compare the file with a surviving server",
    )
    .action(run(() => import("../commands/snapshot-status.ts"), "snapshotStatus"));
}
