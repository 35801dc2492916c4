import { lstatSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Writes a file, and creates its directory if necessary. */
export function writeFile(path: string, contents: string | Uint8Array, mode: number = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, contents, { mode });
}

/** Lists the full paths of the regular files under a directory, in order. */
export function filesUnder(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}

/** Lists a path and everything below it, in order. It does not follow symbolic links. */
export function entriesAt(path: string): string[] {
  const names = lstatSync(path).isDirectory() ? readdirSync(path).sort() : [];
  return [path, ...names.flatMap((name) => entriesAt(join(path, name)))];
}
