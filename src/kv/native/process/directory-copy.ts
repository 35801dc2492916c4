/** Copies a data directory whose server may be running. */

import { readdirSync, statSync } from "node:fs";
import { copyFile, cp, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { closing } from "../../../base/closing.ts";
import { errnoOf } from "../../../base/system-error.ts";
import { realRandom } from "../../front/real-ports.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { LogDamagedError } from "../log/errors.ts";
import { Log } from "../log/log.ts";
import { hasIncompleteEnd } from "./consistency.ts";
import { RealDisk } from "./real-disk.ts";

export const LOG_DIRECTORY = "log";
export const STORE_FILE = "store.mdb";
export const IDENTITY_FILE = "identity.json";

const COPY_TRIES = 5;

/**
 * Replaces `scratch` with a copy of `directory`. Any file that is damaged or missing in the copy is also damaged or
 * missing in the original.
 *
 * @throws KvServerError `USAGE` if concurrent writes spoil every attempt
 */
export async function copyDataDirectory(directory: string, scratch: string): Promise<void> {
  const store = join(directory, STORE_FILE);
  for (let tries = 0; tries < COPY_TRIES; tries++) {
    await rm(scratch, { recursive: true, force: true });
    await mkdir(scratch, { mode: 0o700 });
    const before = modifiedAt(store);
    for (const name of [STORE_FILE, IDENTITY_FILE])
      if (modifiedAt(join(directory, name)) !== undefined)
        await copyFile(join(directory, name), join(scratch, name));
    const logCopy = join(scratch, LOG_DIRECTORY);
    const outcome = await copyLog(join(directory, LOG_DIRECTORY), logCopy);
    if (modifiedAt(store) !== before || outcome === "incomplete") continue;
    // Accept the copy of a log that changed meanwhile if the copy is intact. It usually is, so a
    // busy server need not stop.
    if (outcome === "unchanged" || (await isLogIntact(logCopy))) return;
  }
  throw new KvServerError(
    "USAGE",
    `a running server is still writing to ${directory}; stop it, or use kv_client snapshot save`,
  );
}

/**
 * Copies the log directory, and reports whether the original changed meanwhile. A missing directory counts as empty.
 */
async function copyLog(from: string, to: string): Promise<"unchanged" | "changed" | "incomplete"> {
  await mkdir(to);
  if (modifiedAt(from) === undefined) return "unchanged";
  const before = fingerprintOf(from);
  try {
    await cp(from, to, { recursive: true, dereference: true });
  } catch (error) {
    if (errnoOf(error) === "ENOENT" && fingerprintOf(from) !== before) return "incomplete";
    throw error;
  }
  return fingerprintOf(from) === before ? "unchanged" : "changed";
}

async function isLogIntact(directory: string): Promise<boolean> {
  await using disk = closing(await RealDisk.open(directory));
  try {
    const log = await Log.open(disk, { random: realRandom, reach: null });
    await log.close();
    return !hasIncompleteEnd(log);
  } catch (error) {
    if (error instanceof LogDamagedError) return false;
    throw error;
  }
}

function fingerprintOf(directory: string): string {
  return readdirSync(directory)
    .map((name) => `${name} ${modifiedAt(join(directory, name))}`)
    .join("\n");
}

function modifiedAt(path: string): bigint | undefined {
  return statSync(path, { bigint: true, throwIfNoEntry: false })?.mtimeNs;
}
