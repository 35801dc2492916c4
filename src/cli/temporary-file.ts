/** The names of temporary files, and their removal after a failure, a signal or a crash. */
import { createHash, randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { lstat, readdir, readFile, readlink, rm, utimes } from "node:fs/promises";
import { hostname } from "node:os";
import { basename, dirname, join } from "node:path";
import { isUnderNohup } from "../base/nohup.ts";
import { errnoOf } from "../base/system-error.ts";

/** A temporary file is named `NAME.part-PID-SCOPE-RANDOM`. */
const PART = ".part-";
const OWNER = /^([1-9]\d*)-([0-9a-f]{8})-[0-9a-f]{8}$/;
/** A longer name is shortened, so that it stays within the usual limit of 255 bytes with its suffix. */
const NAME_MAX_BYTES = 220;
/** The owner updates the file's modification time at this interval, to show other machines that it is alive. */
const TOUCH_INTERVAL_MS = 10_000;
const ABANDONED_AFTER_MS = 10 * 60_000;
const INTERRUPTIONS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Provides a unique file name that starts with `prefix`. The file is removed after a failure or a signal. After
 * SIGKILL, a later call with the same prefix removes it.
 */
export async function withTemporaryName<T>(prefix: string, use: (name: string) => Promise<T>): Promise<T> {
  const directory = dirname(prefix);
  const beginning = `${shortened(basename(prefix))}${PART}`;
  const scope = await pidScope();
  await removeLeftovers(directory, beginning, scope);
  const path = `${directory}/${beginning}${process.pid}-${scope}-${randomBytes(4).toString("hex")}`;
  const forget = removeOnSignal(path);
  // The file does not exist before `use` creates it, or after `use` renames it.
  const touch = (): Promise<void> => utimes(path, new Date(), new Date()).catch(() => {});
  const touching = setInterval(touch, TOUCH_INTERVAL_MS).unref();
  try {
    return await use(path);
  } catch (error) {
    // Ignore a failure to remove the temporary file, so that it does not hide the original error.
    await rm(path, { force: true }).catch(() => {});
    throw error;
  } finally {
    clearInterval(touching);
    forget();
  }
}

function shortened(name: string): string {
  const characters = [...name];
  while (Buffer.byteLength(characters.join("")) > NAME_MAX_BYTES) characters.pop();
  return characters.join("");
}

/** Identifies the machine, boot and PID namespace in which this process's id is meaningful. Only Linux has the last two. */
async function pidScope(): Promise<string> {
  const boot = await readFile("/proc/sys/kernel/random/boot_id", "latin1").catch(() => "");
  const namespace = await readlink("/proc/self/ns/pid").catch(() => "");
  return createHash("sha256").update([hostname(), boot, namespace].join()).digest("hex").slice(0, 8);
}

/** Removes the temporary files that killed processes left. Each may be as large as the store. */
async function removeLeftovers(directory: string, beginning: string, ownScope: string): Promise<void> {
  for (const name of await readdir(directory).catch(() => [])) {
    const owner = name.startsWith(beginning) ? OWNER.exec(name.slice(beginning.length)) : null;
    if (owner === null) continue;
    const [, pid, scope] = owner;
    const path = join(directory, name);
    const hasExited = scope === ownScope && !isAlive(Number(pid));
    // A leftover that cannot be removed, such as another user's, does not prevent a new file.
    if (hasExited || (await isAbandoned(path))) await rm(path).catch(() => {});
  }
}

async function isAbandoned(path: string): Promise<boolean> {
  const stats = await lstat(path).catch(() => undefined);
  return stats !== undefined && Date.now() - stats.mtimeMs > ABANDONED_AFTER_MS;
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errnoOf(error) !== "ESRCH";
  }
}

/**
 * Deletes `path` when a signal arrives, and then raises the signal again so that the parent sees it as the cause of the
 * exit. Returns a function that removes the handlers.
 */
function removeOnSignal(path: string): () => void {
  const end = (signal: NodeJS.Signals): void => {
    if (signal === "SIGHUP" && isUnderNohup()) return;
    rmSync(path, { force: true });
    forget();
    process.kill(process.pid, signal);
  };
  const forget = (): void => {
    for (const signal of INTERRUPTIONS) process.off(signal, end);
  };
  for (const signal of INTERRUPTIONS) process.on(signal, end);
  return forget;
}
