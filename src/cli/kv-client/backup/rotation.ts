/** The names of the dated backups in a directory, and the choice of the backups to delete. */
import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../base/system-error.ts";
import { SnapshotPartError } from "../../../kv/snapshot-file/errors.ts";
import { snapshotFileAt } from "../../../kv/snapshot-file/file-on-disk.ts";
import type { SnapshotAbout } from "../../../kv/snapshot-file/header.ts";
import { hashAtEndOf } from "../../../kv/snapshot-file/reader.ts";
import { comparePositions, readHeader } from "./backup-file.ts";
import { isOrdinary } from "./kind-record.ts";

const HASH_DIGITS = 12;
const DATED_NAME = new RegExp(`^backup-\\d{8}T\\d{6}Z-([0-9a-f]{${HASH_DIGITS}})\\.sundial$`);

export const FREE_SPACE =
  "old backups are deleted only after a new backup is saved, so free space for one more backup";

/** The data that a run saves. */
export interface BackupContent {
  readonly about: SnapshotAbout;
  /** Whether the run has `--without-history`. Default: false. */
  readonly withoutHistory?: boolean;
}

export interface Backup extends BackupContent {
  readonly path: string;
}

/** The dated files of a directory, as they compare with a new backup. */
interface Comparison {
  /** The backups of the same cluster whose data is not newer. */
  readonly earlier: readonly Backup[];
  readonly ofOtherClusters: readonly string[];
  /** Why each of the remaining files is kept. */
  readonly notes: readonly string[];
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
  const { superseded, notes } = await supersededBy(directory, latest);
  const kept = mayShrink ? keep : Math.max(keep, superseded.length);
  // The log position decides before the date, which depends on the machine's clock.
  superseded.sort((a, b) => comparePositions(b.about, a.about) || (a.path < b.path ? 1 : -1));
  const ordinary = superseded.filter((backup) => !backup.withoutHistory).slice(kept - 1);
  const withoutHistory = superseded.slice(kept - 1).filter((backup) => backup.withoutHistory);
  const outdated = superseded.filter((one) => ordinary.includes(one) || withoutHistory.includes(one));
  return { outdated: outdated.map(({ path }) => path).reverse(), kept, notes };
}

/** Returns the backups that `latest` supersedes, and notes about the others. */
async function supersededBy(
  directory: string,
  latest: Backup,
): Promise<{ readonly superseded: Backup[]; readonly notes: readonly string[] }> {
  const comparison = await compareWith(directory, latest.about);
  const { earlier, ofOtherClusters } = comparison;
  const notes = [...comparison.notes];
  const superseded: Backup[] = [];
  const fuller: string[] = [];
  for (const backup of earlier) {
    const { path, about } = backup;
    if (path === latest.path) continue;
    if (latest.withoutHistory && !backup.withoutHistory) fuller.push(path);
    // Two overlapping runs must not delete each other's backups of the same data.
    else if (comparePositions(about, latest.about) === 0 && path > latest.path)
      notes.push(`${path} is kept, because it has the same data and a later date`);
    else superseded.push(backup);
  }
  if (fuller.length > 0)
    notes.push(`the new backup has no history, so the backups with history are kept: ${fuller.join(", ")}`);
  if (ofOtherClusters.length > 0)
    notes.push(
      `warning: the cluster has changed; if you did not expect this, see docs/operations/restore.md. The backups of other clusters are kept, because they may be the only copy of their data: ${ofOtherClusters.join(", ")}`,
    );
  return { superseded, notes };
}

/** Returns how to make space for a backup, and names the files that are kept in addition to `--keep`. */
export async function spaceAdvice(directory: string, wanted: BackupContent): Promise<string> {
  const { earlier, ofOtherClusters, notes } = await compareWith(directory, wanted.about);
  const advice = [...notes];
  const ofOtherKind = earlier.filter((backup) => !backup.withoutHistory !== !wanted.withoutHistory);
  if (ofOtherKind.length > 0) {
    const kind = wanted.withoutHistory ? "ordinary backups" : "backups without history";
    advice.push(`${kind} do not count towards --keep: ${ofOtherKind.map(({ path }) => path).join(", ")}`);
  }
  const renamed = (await readdir(directory)).filter(isRenamedBackup).map((name) => join(directory, name));
  if (renamed.length > 0) advice.push(`files with other names are kept: ${renamed.join(", ")}`);
  advice.push(ofOtherClusters.length === 0 ? FREE_SPACE : await otherClustersAdvice(ofOtherClusters));
  return advice.join("; ");
}

function isRenamedBackup(name: string): boolean {
  return /.\.sundial\b/.test(name) && !DATED_NAME.test(name);
}

async function otherClustersAdvice(paths: readonly string[]): Promise<string> {
  let bytes = 0;
  for (const path of paths) bytes += (await stat(path)).size;
  return `the cluster has changed, and backups of other clusters take ${bytes} bytes; they may be the only copy of their data, so enlarge the volume or move them to another: ${paths.join(", ")}`;
}

/** Compares the files that have the name of a dated backup with a new backup, in the order of their dates. */
async function compareWith(directory: string, latest: SnapshotAbout): Promise<Comparison> {
  const earlier: Backup[] = [];
  const ofOtherClusters: string[] = [];
  const notes: string[] = [];
  const entries = await readdir(directory, { withFileTypes: true });
  for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const hash = DATED_NAME.exec(entry.name)?.[1];
    if (hash === undefined || !entry.isFile()) continue;
    const path = join(directory, entry.name);
    const about = await headerIfNamedAfter(path, hash);
    if (about === "denied")
      notes.push(
        `${path} is kept, because this user has no permission to read it; make this user its owner (chown), so that it counts towards --keep`,
      );
    else if (about === undefined) notes.push(`${path} is kept, because it is unreadable or has been changed`);
    else if (about.cluster !== latest.cluster) ofOtherClusters.push(path);
    else if (comparePositions(about, latest) > 0)
      notes.push(`${path} is kept, because it has newer data than the cluster`);
    else earlier.push({ path, about, withoutHistory: !isOrdinary(path, about) });
  }
  return { earlier, ofOtherClusters, notes };
}

/**
 * Returns a backup's header, or "denied" if this user may not read the file. Returns undefined if the file is
 * unreadable for another reason, or lacks the hash that its name gives.
 */
async function headerIfNamedAfter(path: string, hash: string): Promise<SnapshotAbout | "denied" | undefined> {
  try {
    return (await hashAtEndOf(snapshotFileAt(path))).startsWith(hash) ? await readHeader(path) : undefined;
  } catch (error) {
    const errno = errnoOf(error);
    if (errno === "EACCES" || errno === "EPERM") return "denied";
    if (error instanceof SnapshotPartError || errno !== undefined) return undefined;
    throw error;
  }
}
