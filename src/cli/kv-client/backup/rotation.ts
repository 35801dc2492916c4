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
  /** The number of backups to keep that was applied. */
  readonly kept: number;
  /** Notes about the backups that are kept because the new backup does not supersede them. */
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
 * Chooses the backups to delete. A backup is outdated once `keep` later backups of its cluster hold at least as much,
 * and `latest` is among them. Servers that have lost their disks can form an empty cluster, whose backups must not
 * displace the real data.
 *
 * @param mayShrink  false raises `keep` to the number of earlier backups, so that `latest` displaces at most one
 */
export async function planRotation(
  directory: string,
  latest: Backup,
  keep: number,
  mayShrink: boolean = true,
): Promise<Rotation> {
  const { superseded, notes } = await compareWithLatest(directory, latest);
  const kept = mayShrink ? keep : Math.max(keep, superseded.length);
  // The log position decides before the date, which depends on the machine's clock.
  superseded.sort((a, b) => comparePositions(b.about, a.about) || (a.path < b.path ? 1 : -1));
  const withHistory = superseded.filter(hasHistory).slice(kept - 1);
  const withoutHistory = superseded.slice(kept - 1).filter((backup) => !hasHistory(backup));
  const outdated = superseded.filter((one) => withHistory.includes(one) || withoutHistory.includes(one));
  return { outdated: outdated.map(({ path }) => path).reverse(), kept, notes };
}

/** Returns the backups that `latest` supersedes, and notes about the others. */
async function compareWithLatest(
  directory: string,
  latest: Backup,
): Promise<{ readonly superseded: Backup[]; readonly notes: readonly string[] }> {
  const superseded: Backup[] = [];
  const ofOtherClusters: string[] = [];
  const fuller: string[] = [];
  const notes: string[] = [];
  for (const { path, about } of await datedFiles(directory)) {
    if (path === latest.path) continue;
    if (about === undefined) notes.push(`${path} is kept, because it is unreadable or has been changed`);
    else if (about.cluster !== latest.about.cluster) ofOtherClusters.push(path);
    else if (comparePositions(about, latest.about) > 0)
      notes.push(`${path} is kept, because it has newer data than the cluster`);
    else if (hasHistory({ path, about }) && !hasHistory(latest)) fuller.push(path);
    // Two overlapping runs must not delete each other's backups of the same data.
    else if (comparePositions(about, latest.about) === 0 && path > latest.path)
      notes.push(`${path} is kept, because it has the same data and a later date`);
    else superseded.push({ path, about });
  }
  if (fuller.length > 0)
    notes.push(`the new backup has no history, so the backups with history are kept: ${fuller.join(", ")}`);
  if (ofOtherClusters.length > 0)
    notes.push(
      `warning: the cluster has changed; if you did not expect this, see docs/operations/restore.md. The backups of other clusters are kept, because they may be the only copy of their data: ${ofOtherClusters.join(", ")}`,
    );
  return { superseded, notes };
}

/** Whether a backup can be read at an earlier revision than its last. */
function hasHistory({ about }: Backup): boolean {
  return about.missing.compacted < about.revision;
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
