import { mkdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Command } from "commander";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { snapshotFileAt } from "../../../kv/snapshot-file/file-on-disk.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { DEFAULT_KEEP } from "../../policy.ts";
import { createFile } from "../../replace-file.ts";
import { download, downloadLatest, verified } from "../backup/backup-file.ts";
import { writeMetric } from "../backup/backup-metric.ts";
import { recordedKeep, recordKeep } from "../backup/keep-record.ts";
import { recordOrdinary, removeUnusedMarkers } from "../backup/kind-record.ts";
import {
  type Backup,
  type BackupContent,
  FREE_SPACE,
  planRotation,
  spaceAdvice,
  unusedDatedPath,
} from "../backup/rotation.ts";
import type { CommandContext } from "../command-context.ts";
import { summaryText } from "../output/snapshot-summary.ts";

export interface SnapshotBackupOptions {
  /** The number of backups to keep, including the new backup. */
  readonly keep: number;
  readonly metricsFile?: string;
  readonly withoutHistory?: boolean;
}

const DIRECTORY_MODE = 0o700;

/**
 * Saves a dated backup, verifies it, and only then deletes the oldest backups.
 *
 * Schedulers retry a run that fails, so a failed run must neither add nor delete a backup. Once the new backup is
 * saved and reported, every problem is therefore only a warning.
 */
export async function snapshotBackup(
  context: CommandContext,
  directory: string,
  { keep, metricsFile, withoutHistory = false }: SnapshotBackupOptions,
  command: Command,
): Promise<void> {
  const { stdout, stderr } = context.io;
  if (directory === "" || directory === "-")
    throw new CommandFailure(ExitCode.USAGE, `snapshot backup needs a directory; got "${directory}"`);
  await orFail(`${directory} could not be created`, async () =>
    mkdirSync(directory, { recursive: true, mode: DIRECTORY_MODE }),
  );
  const snapshot = await context.connect().snapshot();
  const content = { about: snapshot.about, withoutHistory };
  const time = new Date();
  const prefix = join(directory, "backup");
  const { path, result: summary } = await createFile(
    prefix,
    (write) =>
      withoutHistory ? downloadLatest(snapshot, write, stderr, prefix) : download(snapshot, write, stderr),
    async (unfinished, { hash }) => {
      await verified(snapshotFileAt(unfinished));
      return unusedDatedPath(directory, time, hash);
    },
  ).catch(async (error: unknown) => {
    throw isDiskFull(error) ? await withSpaceAdvice(error, directory, content) : error;
  });
  try {
    await stdout.write(await summaryText(context.options.output, "saved and verified", path, summary));
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
  const givenKeep = command.getOptionValueSource("keep") === "default" ? undefined : keep;
  if (!withoutHistory) await orWarn(context, () => recordOrdinary(path, snapshot.about));
  await orWarn(context, () => deleteOutdated(context, directory, { ...content, path }, givenKeep));
  if (givenKeep !== undefined)
    await orWarn(context, () =>
      recordKeep(directory, withoutHistory, keep > DEFAULT_KEEP ? keep : undefined),
    );
  if (metricsFile === undefined) return;
  await orWarn(context, async () => {
    const warning = await writeMetric(metricsFile, directory, time);
    if (warning !== undefined) await context.note(warning);
  });
}

function isDiskFull(error: unknown): error is CommandFailure {
  return error instanceof CommandFailure && ["ENOSPC", "EDQUOT"].includes(errnoOf(error.cause) ?? "");
}

/** Adds to a failure how the operator can make space. */
async function withSpaceAdvice(
  failure: CommandFailure,
  directory: string,
  wanted: BackupContent,
): Promise<CommandFailure> {
  const advice = await spaceAdvice(directory, wanted).catch(() => FREE_SPACE);
  return new CommandFailure(failure.exitCode, `${failure.message}; ${advice}`);
}

/**
 * Deletes the backups that the new backup `latest` displaces.
 * @param givenKeep  the value of `--keep`. Without it, the run keeps as many backups as earlier runs did.
 */
async function deleteOutdated(
  context: CommandContext,
  directory: string,
  latest: Backup,
  givenKeep: number | undefined,
): Promise<void> {
  const keep = givenKeep ?? Math.max(DEFAULT_KEEP, await recordedKeep(directory));
  const { outdated, kept, notes } = await orFail(`${directory} could not be listed`, () =>
    planRotation(directory, latest, keep, givenKeep !== undefined),
  );
  for (const note of notes) await context.note(note);
  if (givenKeep === undefined && kept > DEFAULT_KEEP)
    await context.note(`${directory} keeps ${kept} backups, as in earlier runs; pass --keep to change this`);
  for (const path of outdated) {
    await orWarn(context, async () => {
      await orFail(`${path} could not be deleted`, () => rm(path, { force: true }));
      await context.note(`deleted ${path}`);
    });
  }
  await removeUnusedMarkers(directory);
}

async function orWarn(context: CommandContext, action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    await context.note(`warning: ${describeSystemError(error)}`);
  }
}

async function orFail<T>(problem: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw new CommandFailure(ExitCode.OUTPUT_FAILED, `${problem}: ${describeSystemError(error)}`);
  }
}
