import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { serializableOption } from "./shared-options.ts";

export function addSnapshot(program: Command, run: Runner): void {
  const snapshot = program
    .command("snapshot")
    .summary("Save the whole store to a file, or check one.")
    .description(
      "Save the whole store to a file, or check such a file. kv_server --restore starts a new cluster from it.",
    );
  snapshot
    .command("save <file>")
    .description("Save the store as it is now to a file; - is standard output.")
    .addOption(serializableOption())
    .option("--without-history", "leave out earlier values and deleted keys")
    .action(run(() => import("../commands/snapshot-save.ts"), "snapshotSave"));
  snapshot
    .command("status <file>")
    .description("Check a file from its first byte to its last, and show what is in it.")
    .action(run(() => import("../commands/snapshot-status.ts"), "snapshotStatus"));
}
