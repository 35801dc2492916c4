/** Remembers which file systems `fromPromises` has created from a directory of this machine. */
import { promises } from "node:fs";
import type { FileSystem } from "../file-system.ts";
import { blockingFs } from "./blocking-fs.ts";
import type { PromisesFs } from "./promises-fs.ts";

export interface LocalDirectory {
  readonly path: string;
  readonly readOnly: boolean;
  readonly sync: boolean;
  readonly aclGrants: boolean;
}

interface LocalExport {
  readonly directory: LocalDirectory;
  readonly fs: PromisesFs;
  /** The members that the file system and its writer had when they were created. */
  readonly members: readonly unknown[];
}

/** A copy of `fs.promises`, so that later patches to it are recognised as the program's own code. */
const NODE_FS: PromisesFs = { ...promises };
const METHODS = Object.keys(blockingFs) as (keyof PromisesFs)[];

const localExports = new WeakMap<FileSystem, LocalExport>();

export function recordLocalExport(files: FileSystem, fs: PromisesFs, directory: LocalDirectory): void {
  localExports.set(files, { directory, fs, members: membersOf(files) });
}

/** Returns the directory of this machine that `files` exports, if `fromPromises` created it from one. */
export function localRootOf(files: FileSystem): string | undefined {
  return localExports.get(files)?.directory.path;
}

/** Returns the directory that `files` exports if it involves none of the program's code, so that another process can serve it. */
export function plainDirectoryOf(files: FileSystem): LocalDirectory | undefined {
  const local = localExports.get(files);
  if (local === undefined) return undefined;
  const { directory, fs, members } = local;
  const current = membersOf(files);
  const isUnchanged = current.length === members.length && current.every((one, at) => one === members[at]);
  return isUnchanged && isNodeFs(fs) ? directory : undefined;
}

/** Checks that `fs` involves none of the program's code, which may depend on the paths that it gets. */
export function isNodeFs(fs: PromisesFs): boolean {
  return METHODS.every((name) => fs[name] === NODE_FS[name] || fs[name] === blockingFs[name]);
}

function membersOf(files: FileSystem): unknown[] {
  return [...Object.values(files), ...Object.values(files.writer ?? {})];
}
