import { open, rename, rm, stat } from "node:fs/promises";
import type { RootDatabaseOptionsWithPath } from "lmdb";
import type { LmdbLibrary } from "./lmdb-library.ts";

/**
 * Makes a file of LMDB where there is none, or an empty one. LMDB writes the first pages one by one: if the
 * power failed meanwhile, some of them would be missing, and the file be taken for a damaged one. So it gets
 * its name when it is whole. The name itself is for the caller to make durable.
 *
 * @param options  those with which it is opened later
 */
export async function makeLmdbFile(
  { open: openLmdb }: LmdbLibrary,
  path: string,
  options: RootDatabaseOptionsWithPath,
): Promise<void> {
  if ((await sizeOf(path)) > 0) return;
  const made = `${path}.new`;
  const lock = `${made}-lock`;
  for (const left of [made, lock]) await rm(left, { force: true });
  await openLmdb({ ...options, path: made }).close();
  const file = await open(made, "r");
  await file.sync().finally(() => file.close());
  await rm(lock, { force: true });
  await rename(made, path);
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
    throw error;
  }
}
