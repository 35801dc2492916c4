import { rm } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectory } from "../../../base/make-directory.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { createFile, replaceFile } from "../../replace-file.ts";
import { download, downloadLatest, verified } from "../backup/backup-file.ts";
import { type Backup, datedName, planRotation } from "../backup/rotation.ts";
import type { CommandContext } from "../command-context.ts";
import { summaryText } from "../output/snapshot-summary.ts";

export interface SnapshotBackupOptions {
  /** The number of backups to keep, including the new backup. */
  readonly keep: number;
  readonly metricsFile?: string;
  readonly withoutHistory?: boolean;
}

const DIRECTORY_MODE = 0o700;
/** The node exporter reads the metrics file as another user. */
const METRICS_MODE = 0o644;
const METRIC = "sundial_backup_timestamp_seconds";

/** Saves a dated backup, verifies it, and only then deletes the oldest backups. */
export async function snapshotBackup(
  context: CommandContext,
  directory: string,
  { keep, metricsFile, withoutHistory }: SnapshotBackupOptions,
): Promise<void> {
  const { stdout, stderr } = context.io;
  if (directory === "" || directory === "-")
    throw new CommandFailure(ExitCode.USAGE, `snapshot backup needs a directory; got "${directory}"`);
  await orFail(`${directory} could not be created`, async () => makeDirectory(directory, DIRECTORY_MODE));
  const snapshot = await context.connect().snapshot();
  const time = new Date();
  const prefix = join(directory, "backup");
  const { path, result: summary } = await createFile(
    prefix,
    (write) =>
      withoutHistory ? downloadLatest(snapshot, write, stderr, prefix) : download(snapshot, write, stderr),
    async (unfinished, { hash }) => {
      await verified(unfinished);
      return join(directory, datedName(time, hash));
    },
  );
  await stdout.write(await summaryText(context.options.output, "saved and verified", path, summary));
  try {
    await deleteOutdated(context, directory, { path, about: snapshot.about }, keep);
  } finally {
    if (metricsFile !== undefined) await writeMetrics(metricsFile, time);
  }
}

async function deleteOutdated(
  context: CommandContext,
  directory: string,
  latest: Backup,
  keep: number,
): Promise<void> {
  const { outdated, notes } = await orFail(`${directory} could not be listed`, () =>
    planRotation(directory, latest, keep),
  );
  for (const note of notes) await context.note(note);
  for (const path of outdated) {
    await orFail(`${path} could not be deleted`, () => rm(path, { force: true }));
    await context.note(`deleted ${path}`);
  }
}

/** Writes the time of the backup for the textfile collector of Prometheus's node exporter. */
function writeMetrics(path: string, time: Date): Promise<void> {
  const text = `# HELP ${METRIC} Time of the last verified backup, in seconds since 1970.
# TYPE ${METRIC} gauge
${METRIC} ${Math.floor(time.getTime() / 1_000)}
`;
  return replaceFile(path, (write) => write(Buffer.from(text)), METRICS_MODE);
}

async function orFail<T>(problem: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw new CommandFailure(ExitCode.OUTPUT_FAILED, `${problem}: ${describeSystemError(error)}`);
  }
}
