import { existsSync } from "node:fs";
import { realpath, rename } from "node:fs/promises";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { SnapshotPartError } from "../../../kv/snapshot-file/errors.ts";
import { snapshotFileAt } from "../../../kv/snapshot-file/file-on-disk.ts";
import type { SnapshotAbout } from "../../../kv/snapshot-file/header.ts";
import { replaceFile } from "../../replace-file.ts";
import { comparePositions, readHeader } from "./backup-file.ts";

/**
 * Keeps an existing backup under another name, unless its replacement is known to be at least as new. Servers
 * that have lost their disks can form an empty cluster, and a lagging survivor serves old data. In both cases,
 * the existing backup may be the last copy of some writes.
 *
 * @returns a note for the user, if the backup was kept
 */
export async function keepBackup(file: string, replacement: SnapshotAbout): Promise<string | undefined> {
  let old: SnapshotAbout | undefined;
  try {
    old = await readHeader(file);
  } catch (error) {
    return errnoOf(error) === "ENOENT" ? undefined : keepUnreadable(file, error);
  }
  if (old === undefined) return undefined;
  if (old.cluster !== replacement.cluster) {
    const note = await keepCopy(
      file,
      `cluster-${old.cluster}-${old.revision}`,
      "a backup of another cluster",
    );
    return `the cluster has changed, and the previous backup may be the only copy of its data: ${note}`;
  }
  if (comparePositions(old, replacement) <= 0) return undefined;
  const suffix = `newer-${old.cluster}-${old.appliedTerm}-${old.appliedIndex}`;
  return keepCopy(file, suffix, "newer than this snapshot");
}

async function keepCopy(file: string, suffix: string, reason: string): Promise<string> {
  const kept = unusedName(`${file}.${suffix}`);
  await replaceFile(kept, async (write) => {
    for await (const chunk of snapshotFileAt(file).read()) await write(chunk);
  });
  return `${file} was ${reason}, so it is kept as ${kept}`;
}

/**
 * Returns a file name that is not in use, adding a number if needed. Two backups of the same revision can differ, for
 * example in their history.
 */
function unusedName(wanted: string): string {
  let name = wanted;
  for (let count = 2; existsSync(name); count++) name = `${wanted}.${count}`;
  return name;
}

/** Preserves an unreadable backup by renaming it, since it cannot be copied. Returns a note for the user. */
async function keepUnreadable(file: string, error: unknown): Promise<string> {
  const target = await realpath(file);
  const kept = unusedName(`${target}.unreadable-${Date.now()}`);
  await rename(target, kept);
  const problem = error instanceof SnapshotPartError ? error.message : describeSystemError(error);
  return `${file} could not be read: ${problem}; it is kept as ${kept}`;
}
