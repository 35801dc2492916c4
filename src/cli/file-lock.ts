import { lstatSync, rmSync, writeFileSync } from "node:fs";
import { errnoOf } from "../base/system-error.ts";
import { processClock } from "../kv/platform/process-clock.ts";
import { sleep } from "../kv/platform/sleep.ts";

const LOCK_RETRY_MS = 20;
/** The age at which a lock file is assumed to have been left behind by a killed process. */
const ABANDONED_MS = 30_000;

/** Runs a short update of a file while `PATH.lock` makes other updates wait. */
export async function withFileLock<T>(path: string, update: () => Promise<T>): Promise<T> {
  const lock = `${path}.lock`;
  const isLocked = await acquire(lock);
  try {
    return await update();
  } finally {
    if (isLocked) rmSync(lock, { force: true });
  }
}

/**
 * Creates the lock file, waiting while it exists. Returns false if the directory cannot be written, so that the update
 * reports that error for the file itself.
 */
async function acquire(lock: string): Promise<boolean> {
  for (;;) {
    try {
      const held = lstatSync(lock, { throwIfNoEntry: false });
      if (held !== undefined && Math.abs(Date.now() - held.mtimeMs) > ABANDONED_MS)
        rmSync(lock, { force: true });
      writeFileSync(lock, "", { flag: "wx" });
      return true;
    } catch (error) {
      if (errnoOf(error) !== "EEXIST") return false;
    }
    await sleep(processClock, LOCK_RETRY_MS);
  }
}
