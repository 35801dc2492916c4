/** The record that the adapter keeps for each file that it has seen. */
import type { FileInfo } from "../file-system.ts";
import type { IdentifiedFile, Identity } from "./identities.ts";
import type { PromisesStats } from "./promises-fs.ts";
import { typeOf } from "./stats.ts";

/** A name under which a file was seen. It refers to the parent's inode, so it stays valid if the parent moves. */
export interface Place {
  /** The containing directory, or undefined for the root. */
  readonly parent: Inode | undefined;
  readonly name: string;
}

export interface Inode extends Identity {
  /** Identifies the file in handles. It equals `id`, except below a second mount of a file system (a bind mount). */
  readonly key: bigint;
  /** The number of earlier files that had the same inode number within the same clock tick. */
  readonly generation: number;
  /** The known names, with the most recently seen first. There is at least one, but it may be out of date. */
  places: readonly Place[];
  hasHardLinks: boolean;
  /**
   * The number of searches of the whole export that had started when the file was last seen, or `LOST` if a search has
   * failed to find the file.
   */
  seenAt: number;
  /** Overrides the owner that the file system reports. */
  owner?: Owner | undefined;
  /** The permissions of a group that is recorded only in memory. They apply while the file has `storedMode` on disk. */
  groupMode?: { readonly bits: number; readonly storedMode: number } | undefined;
}

/** The attributes of a file at one moment, with the path at which it was found. */
export interface PathFile extends FileInfo, IdentifiedFile {
  readonly inode: Inode;
  readonly isInMemory: boolean;
  /** The value of `PathLocks.version` before `path` was resolved. */
  readonly pathVersion: number;
}

export type Owner = Pick<FileInfo, "uid" | "gid">;

export function pathIn({ path }: Pick<PathFile, "path">, name: string): string {
  return path === "/" ? path + name : `${path}/${name}`;
}

export function parentOf({ places }: Inode): Inode | undefined {
  return places[0]!.parent;
}

/** Returns the mode that clients see. */
export function modeOf({ groupMode }: Inode, stats: PromisesStats): number {
  const mode = Number(stats.mode) & 0o7777;
  return groupMode?.storedMode === (mode & 0o777) ? mode | groupMode.bits : mode;
}

export function hasHardLinks(stats: PromisesStats): boolean {
  return stats.nlink > 1 && typeOf(stats) !== "directory";
}

/** Checks whether `inode` is `directory` or lies below it. A bind mount can make a directory appear within itself. */
export function isWithin(inode: Inode | undefined, directory: Inode): boolean {
  return inode !== undefined && (inode === directory || isWithin(parentOf(inode), directory));
}
