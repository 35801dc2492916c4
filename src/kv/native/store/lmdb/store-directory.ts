/** File system operations in the directory that holds the store's file. */

import { randomBytes } from "node:crypto";
import { open, rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { closing } from "../../../../base/closing.ts";
import { errnoOf } from "../../../../base/system-error.ts";

const PROBE_PIECE_BYTES = 1 << 20;

export function copyOf(path: string): string {
  return `${path}.copy`;
}

/** Removes an unfinished copy of the store. */
export async function removeCopy(path: string): Promise<void> {
  const copy = copyOf(path);
  for (const left of [copy, `${copy}-lock`]) await rm(left, { force: true });
}

/** The free space of the file system that holds a file. */
export async function freeBytesAt(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(dirname(path));
  return bavail * bsize;
}

/** Tests whether this many bytes would exceed a quota. It writes them, because statfs ignores user quotas. */
export async function exceedsQuota(path: string, bytes: number): Promise<boolean> {
  const probe = `${path}.probe`;
  try {
    await using file = closing(await open(probe, "w", 0o600));
    await rm(probe, { force: true });
    // Write random bytes, because zeros would take no space on a file system with compression.
    const piece = randomBytes(PROBE_PIECE_BYTES);
    for (let written = 0; written < bytes; written += piece.length) await file.appendFile(piece);
    return false;
  } catch (error) {
    return errnoOf(error) === "EDQUOT";
  }
}
