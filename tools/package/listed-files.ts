/**
 * Every package takes the clone's files from one list, `files` in package.json. The list names files and kinds of source
 * files, and never a whole folder, because the programs write data and private keys wherever they are run.
 */
import { chmodSync, cpSync, readdirSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { MANIFEST, ROOT } from "../manifest.ts";

/** npm packs these files although the list does not name them. */
const ALWAYS_PACKED: readonly string[] = ["package.json", "README.md", "LICENSE"];

/** Returns the files below `folder` that match the segments of a pattern: `**`, or a name with at most a leading `*`. */
function matchingFiles(folder: string, segments: readonly string[]): string[] {
  const [segment, ...rest] = segments as [string, ...string[]];
  const found = segment === "**" ? matchingFiles(folder, rest) : [];
  for (const entry of readdirSync(join(ROOT, folder), { withFileTypes: true })) {
    const path = posix.join(folder, entry.name);
    const matches = segment.startsWith("*") ? entry.name.endsWith(segment.slice(1)) : entry.name === segment;
    if (entry.isDirectory() && segment === "**") found.push(...matchingFiles(path, segments));
    else if (entry.isDirectory() && matches && rest.length > 0) found.push(...matchingFiles(path, rest));
    else if (entry.isFile() && matches && rest.length === 0) found.push(path);
  }
  return found;
}

/**
 * Returns the paths of the files that a package may contain, relative to the root of the clone.
 * @throws Error if an entry of the list matches no file
 */
export function listedFiles(): string[] {
  return [...ALWAYS_PACKED, ...MANIFEST.files].flatMap((pattern) => {
    const files = matchingFiles("", pattern.split("/"));
    if (files.length === 0)
      throw new Error(`no file matches ${pattern}; run npm run build, or correct "files" in package.json`);
    return files;
  });
}

/**
 * Returns the listed files that are at or below the given paths.
 * @throws Error if a path has none
 */
export function listedFilesAt(paths: readonly string[]): string[] {
  const listed = listedFiles();
  return paths.flatMap((path) => {
    const folder = `${path}/`;
    const files = listed.filter((file) => file === path || file.startsWith(folder));
    if (files.length === 0)
      throw new Error(`${path} is missing from the clone, or from "files" in package.json`);
    return files;
  });
}

/** Copies files of the clone to the same paths below `directory`. The copies do not keep the umask of the clone. */
export function copyFiles(files: readonly string[], directory: string): void {
  for (const file of files) {
    const copy = join(directory, file);
    cpSync(join(ROOT, file), copy);
    const isExecutable = (statSync(copy).mode & 0o100) !== 0;
    chmodSync(copy, isExecutable ? 0o755 : 0o644);
  }
}
