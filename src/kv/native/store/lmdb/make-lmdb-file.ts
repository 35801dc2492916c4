import { open, rename, rm, stat } from "node:fs/promises";
import type { RootDatabaseOptionsWithPath } from "lmdb";
import { closing } from "../../../../base/closing.ts";
import { syncFile } from "../../../../base/os/sync.ts";
import type { LmdbLibrary } from "./lmdb-library.ts";

/**
 * Creates an LMDB file if it is missing or empty. LMDB writes the first pages one by one, so a power failure could
 * leave a file that looks damaged. The file is therefore created under a temporary name and then renamed. The caller
 * must sync the directory.
 * @param options the options with which the file will be opened later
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
  await using file = closing(await open(made, "r"));
  await syncFile(file);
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
