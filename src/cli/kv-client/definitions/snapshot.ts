import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { serializableOption } from "./shared-options.ts";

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
    .command("status <file>")
    .description("Verify a whole backup file, and print a summary.")
    .option(
      "--log-position",
      "print the cluster and the last log entry instead, to compare the file with a surviving server",
    )
    .action(run(() => import("../commands/snapshot-status.ts"), "snapshotStatus"));
}
