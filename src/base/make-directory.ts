import { mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { errnoOf } from "./system-error.ts";

/**
 * Creates a directory and any missing parents. Node's `recursive` option is avoided, because it loops forever on a file
 * system that allows no new entries, such as /proc.
 *
 * @param mode  the permissions of new directories, before the umask is applied
 * @returns the topmost directory that was created, or undefined if `path` already existed
 * @throws Error from the operating system
 */
export function makeDirectory(path: string, mode: number = 0o777): string | undefined {
  try {
    return makeOne(path, mode) ? path : undefined;
  } catch (error) {
    if (errnoOf(error) !== "ENOENT" || dirname(path) === path) throw error;
  }
  const above = makeDirectory(dirname(path), mode);
  return makeOne(path, mode) ? (above ?? path) : above;
}

/** Creates one directory. Returns false if it already exists, even if another process has only just created it. */
function makeOne(path: string, mode: number): boolean {
  try {
    mkdirSync(path, mode);
    return true;
  } catch (error) {
    if (errnoOf(error) === "EEXIST" && isDirectory(path)) return false;
    throw error;
  }
}

/** Whether `path` leads to a directory. Returns false for a dangling symbolic link. */
function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
