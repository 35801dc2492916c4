import { rm } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectory } from "../../../base/make-directory.ts";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { createFile, replaceFile } from "../../replace-file.ts";
import { download, downloadLatest, verified } from "../backup/backup-file.ts";
import { type Backup, otherClustersUsage, planRotation, unusedDatedPath } from "../backup/rotation.ts";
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

/**
 * Saves a dated backup, verifies it, and only then deletes the oldest backups.
 *
 * Schedulers retry a run that fails, so a failed run must neither add nor delete a backup. Once the new backup is
 * saved and reported, every problem is therefore only a warning.
 */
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
      return unusedDatedPath(directory, time, hash);
    },
  ).catch(async (error: unknown) => {
    throw isDiskFull(error) ? await withSpaceAdvice(error, directory, snapshot.about.cluster) : error;
  });
  try {
    await stdout.write(await summaryText(context.options.output, "saved and verified", path, summary));
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
  await orWarn(context, () => deleteOutdated(context, directory, { path, about: snapshot.about }, keep));
  if (metricsFile !== undefined) await orWarn(context, () => writeMetrics(metricsFile, time));
}

function isDiskFull(error: unknown): error is CommandFailure {
  return error instanceof CommandFailure && ["ENOSPC", "EDQUOT"].includes(errnoOf(error.cause) ?? "");
}

/** Adds to a failure how the operator can make space. */
async function withSpaceAdvice(
  failure: CommandFailure,
  directory: string,
  cluster: number,
): Promise<CommandFailure> {
  const others = await otherClustersUsage(directory, cluster).catch(() => undefined);
  const advice =
    others === undefined || others.paths.length === 0
      ? "old backups are deleted only after a new backup is saved, so free space for one more backup"
      : `backups of other clusters take ${others.bytes} bytes and are never deleted automatically, so move or delete them: ${others.paths.join(", ")}`;
  return new CommandFailure(failure.exitCode, `${failure.message}; ${advice}`);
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
    await orWarn(context, async () => {
      await orFail(`${path} could not be deleted`, () => rm(path, { force: true }));
      await context.note(`deleted ${path}`);
    });
  }
}

async function orWarn(context: CommandContext, action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    await context.note(`warning: ${describeSystemError(error)}`);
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
