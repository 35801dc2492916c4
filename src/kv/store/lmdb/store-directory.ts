/** File system operations in the directory that holds the store's file. */
import { open, rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";

export function copyOf(path: string): string {
  return `${path}.copy`;
}

/** Removes an unfinished copy of the store. */
export async function removeCopy(path: string): Promise<void> {
  const copy = copyOf(path);
  for (const left of [copy, `${copy}-lock`]) await rm(left, { force: true });
}

/** LMDB makes its file, but leaves it to others to make the file's name durable. */
export async function syncDirectoryOf(path: string): Promise<void> {
  const directory = await open(dirname(path), "r");
  await directory.sync().finally(() => directory.close());
}

/** The free space of the file system that holds a file. */
export async function freeBytesAt(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(dirname(path));
  return bavail * bsize;
}
