/** The names of the dated backups in a directory, and the choice of the backups to delete. */
import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../base/system-error.ts";
import { snapshotFileAt } from "../../../kv/native/process/file-on-disk.ts";
import { SnapshotPartError } from "../../../kv/snapshot-file/errors.ts";
import type { SnapshotAbout } from "../../../kv/snapshot-file/header.ts";
import { hashAtEndOf } from "../../../kv/snapshot-file/reader.ts";
import { comparePositions, readHeader } from "./backup-file.ts";

const HASH_DIGITS = 12;
const DATED_NAME = new RegExp(`^backup-\\d{8}T\\d{6}Z-([0-9a-f]{${HASH_DIGITS}})\\.sundial$`);

export interface Backup {
  readonly path: string;
  readonly about: SnapshotAbout;
}

interface DatedFile {
  readonly path: string;
  /** Undefined if the file is unreadable or has been changed. */
  readonly about: SnapshotAbout | undefined;
}

export interface Rotation {
  /** The backups to delete, oldest first. */
  readonly outdated: readonly string[];
  /** A note for each backup that is kept because the new backup does not supersede it. */
  readonly notes: readonly string[];
}

/** Returns the path for a new backup. It moves to the next second if a run has just saved the same data. */
export function unusedDatedPath(directory: string, time: Date, hash: string): string {
  const path = join(directory, datedName(time, hash));
  return existsSync(path) ? unusedDatedPath(directory, new Date(time.getTime() + 1_000), hash) : path;
}

/** Returns the name of a dated backup. The hash in it distinguishes these files from those that a user has named. */
function datedName(time: Date, hash: string): string {
  const stamp = time.toISOString().replace(/[-:]|\.\d+/g, "");
  return `backup-${stamp}-${hash.slice(0, HASH_DIGITS)}.sundial`;
}

/**
 * Chooses the backups to delete, so that `keep` remain, including `latest`. Only earlier backups of the same cluster
 * count: servers that have lost their disks can form an empty cluster, whose backups must not displace the real data.
 */
export async function planRotation(directory: string, latest: Backup, keep: number): Promise<Rotation> {
  const superseded: Backup[] = [];
  const notes: string[] = [];
  for (const { path, about } of await datedFiles(directory)) {
    if (path === latest.path) continue;
    if (about === undefined) notes.push(`${path} is kept, because it is unreadable or has been changed`);
    else if (about.cluster !== latest.about.cluster)
      notes.push(
        `${path} is kept, because it is a backup of another cluster; move or delete it to free its space`,
      );
    else if (comparePositions(about, latest.about) > 0)
      notes.push(`${path} is kept, because it has newer data than the cluster`);
    // Two overlapping runs must not delete each other's backups of the same data.
    else if (comparePositions(about, latest.about) === 0 && path > latest.path)
      notes.push(`${path} is kept, because it has the same data and a later date`);
    else superseded.push({ path, about });
  }
  // The log position decides before the date, which depends on the machine's clock.
  superseded.sort((a, b) => comparePositions(b.about, a.about) || (a.path < b.path ? 1 : -1));
  const outdated = superseded.slice(keep - 1).map(({ path }) => path);
  return { outdated: outdated.reverse(), notes };
}

/** Returns the paths and total size of the dated backups that belong to clusters other than `cluster`. */
export async function otherClustersUsage(
  directory: string,
  cluster: SnapshotAbout["cluster"],
): Promise<{ readonly paths: readonly string[]; readonly bytes: number }> {
  const paths: string[] = [];
  let bytes = 0;
  for (const { path, about } of await datedFiles(directory)) {
    if (about === undefined || about.cluster === cluster) continue;
    paths.push(path);
    bytes += (await stat(path)).size;
  }
  return { paths, bytes };
}

/** Lists the files that have the name of a dated backup, in the order of their dates. */
async function datedFiles(directory: string): Promise<DatedFile[]> {
  const files: DatedFile[] = [];
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    const hash = DATED_NAME.exec(entry.name)?.[1];
    if (hash !== undefined && entry.isFile())
      files.push({ path, about: await headerIfNamedAfter(path, hash) });
  }
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** Returns a backup's header, or undefined unless the file is readable and has the hash that its name gives. */
async function headerIfNamedAfter(path: string, hash: string): Promise<SnapshotAbout | undefined> {
  try {
    return (await hashAtEndOf(snapshotFileAt(path))).startsWith(hash) ? await readHeader(path) : undefined;
  } catch (error) {
    if (error instanceof SnapshotPartError || errnoOf(error) !== undefined) return undefined;
    throw error;
  }
}
