/**
 * The record of which backups are ordinary, that is, made without `--without-history`.
 *
 * A backup that has history is ordinary. But an ordinary backup of a store that is compacted up to its current revision
 * has none, and its header is like that of the other kind. Such a backup gets a marker: an empty, hidden file beside it.
 */
import { existsSync } from "node:fs";
import { readdir, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { SnapshotAbout } from "../../../kv/snapshot-file/header.ts";

const MARKER_PREFIX = ".sundial-ordinary-";

/** Records that the backup at `path` is ordinary, unless its header shows that. */
export async function recordOrdinary(path: string, about: SnapshotAbout): Promise<void> {
  if (!hasHistory(about)) await writeFile(markerOf(path), "", { flag: "wx" });
}

/** Whether the backup at `path` is known to be ordinary. */
export function isOrdinary(path: string, about: SnapshotAbout): boolean {
  return hasHistory(about) || existsSync(markerOf(path));
}

/** Removes the markers of the backups that have been deleted or renamed. */
export async function removeUnusedMarkers(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (!name.startsWith(MARKER_PREFIX)) continue;
    const backup = join(directory, `${name.slice(MARKER_PREFIX.length)}.sundial`);
    if (!existsSync(backup)) await rm(join(directory, name), { force: true });
  }
}

/** The marker's name lacks the extension, so that a search for `*.sundial` finds only backups. */
function markerOf(path: string): string {
  return join(dirname(path), `${MARKER_PREFIX}${basename(path, ".sundial")}`);
}

function hasHistory(about: SnapshotAbout): boolean {
  return about.missing.compacted < about.revision;
}
