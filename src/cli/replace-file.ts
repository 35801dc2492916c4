import { rmSync, type Stats, writeFileSync } from "node:fs";
import { type FileHandle, open, readdir, readlink, realpath, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { isUnderNohup } from "../base/nohup.ts";
import { describeSystemError, errnoOf } from "../base/system-error.ts";
import { CommandFailure, ExitCode } from "./exit-codes.ts";

export type Write = (bytes: Uint8Array) => Promise<void>;
export type Fill<T> = (write: Write) => Promise<T>;

/** A temporary file is named `NAME.part-PID`, after its target and the process that writes it. */
const PART = ".part-";
const OWNER_ONLY = 0o600;
const INTERRUPTIONS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Atomically creates or replaces a file, by syncing and renaming a temporary file. After a crash, the path has either
 * the old or the complete new content.
 * @param mode  the permissions before the umask, or "keep" for those of the old file. Default: owner only
 */
export async function replaceFile<T>(
  path: string,
  fill: Fill<T>,
  mode: number | "keep" = OWNER_ONLY,
): Promise<T> {
  const old = await stat(path).catch(() => undefined);
  // Refuse to replace a redirected file that already has output. The empty file from `/dev/stdout > file` is allowed.
  const isInUse = old !== undefined && (old.size > 0 || old.nlink === 0);
  if (isInUse && (await descriptorAt(path)) !== undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      `${path} is redirected to a file that was already written to; give the name of a file instead`,
    );
  const place = await resolveLinks(path);
  return withTemporaryName(path, place, async (unfinished) => {
    const file = await open(unfinished, "w", mode === "keep" ? OWNER_ONLY : mode);
    try {
      if (mode === "keep" && old !== undefined) await copyPermissions(old, file);
      const result = await fill((bytes) => writeAll(file, bytes));
      await file.sync();
      await rename(unfinished, place);
      await syncDirectory(dirname(place));
      return result;
    } finally {
      await file.close();
    }
  });
}

/**
 * Atomically creates a private file whose name depends on its content.
 * @param prefix  the start of the temporary file's path, in the directory of the new file
 * @param pathFor  returns the final path once the temporary file is on disk, or throws to discard that file
 */
export function createFile<T>(
  prefix: string,
  fill: Fill<T>,
  pathFor: (unfinished: string, result: T) => Promise<string>,
): Promise<{ readonly path: string; readonly result: T }> {
  return withTemporaryName(dirname(prefix), prefix, async (unfinished) => {
    const file = await open(unfinished, "w", OWNER_ONLY);
    try {
      const result = await fill((bytes) => writeAll(file, bytes));
      await file.sync();
      const path = await pathFor(unfinished, result);
      await rename(unfinished, path);
      await syncDirectory(dirname(path));
      return { path, result };
    } finally {
      await file.close();
    }
  });
}

/** Fills a temporary file beside `path`, passes its name to `use`, and removes it. `path` itself is not touched. */
export function withScratchFile<T>(
  path: string,
  fill: Fill<unknown>,
  use: (scratch: string) => Promise<T>,
): Promise<T> {
  return withTemporaryName(path, `${path}.scratch`, async (scratch) => {
    const file = await open(scratch, "w", OWNER_ONLY);
    await fill((bytes) => writeAll(file, bytes)).finally(() => file.close());
    const result = await use(scratch);
    await rm(scratch);
    return result;
  });
}

/**
 * Provides a file name that starts with `prefix` and belongs to this process. The file is removed after a failure
 * or a signal. After SIGKILL, the next process removes it.
 *
 * @param path  the file that error messages name
 */
async function withTemporaryName<T>(
  path: string,
  prefix: string,
  use: (name: string) => Promise<T>,
): Promise<T> {
  await removeLeftovers(prefix);
  const unfinished = `${prefix}${PART}${process.pid}`;
  const forget = removeOnSignal(unfinished);
  try {
    return await use(unfinished);
  } catch (error) {
    // Ignore a failure to remove the temporary file, so that it does not hide the original error.
    await rm(unfinished, { force: true }).catch(() => {});
    throw isFileError(error) ? unwritable(path, error) : error;
  } finally {
    forget();
  }
}

/** Writes to the open descriptor that a path such as /dev/stdout names. Any other file is replaced, and keeps its permissions. */
export async function writeOutputFile<T>(path: string, fill: Fill<T>): Promise<T> {
  const descriptor = await descriptorAt(path);
  if (!descriptor?.isOwn) return replaceFile(path, fill, "keep");
  try {
    return await fill(async (bytes) => writeFileSync(descriptor.fd, bytes));
  } catch (error) {
    throw isFileError(error) ? unwritable(path, error) : error;
  }
}

/** Returns the file descriptor that a path names, directly or through links, and whether this process owns it. */
async function descriptorAt(path: string): Promise<{ fd: number; isOwn: boolean } | undefined> {
  // Stop if the path does not resolve. This also prevents endless recursion on a cycle of symbolic links.
  if ((await stat(path).catch(() => undefined)) === undefined) return undefined;
  const directory = await realpath(dirname(path));
  const match = /^\/(?:dev|proc\/(\d+)(?:\/task\/\d+)?)\/fd$/.exec(directory);
  if (match !== null) {
    const [, pid] = match;
    return { fd: Number(basename(path)), isOwn: pid === undefined || pid === (await readlink("/proc/self")) };
  }
  const target = await readlink(path).catch(() => undefined);
  return target === undefined ? undefined : descriptorAt(resolve(directory, target));
}

async function copyPermissions({ uid, gid, mode }: Stats, file: FileHandle): Promise<void> {
  try {
    await file.chown(uid, gid);
    await file.chmod(mode & 0o777);
  } catch {
    // If the owner cannot be copied, leave the file private. With another owner or group, the old mode would admit
    // other users.
  }
}

/** Resolves symbolic links, even to a target that does not exist yet, so that the link itself is not replaced. */
async function resolveLinks(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    const target = errnoOf(error) === "ENOENT" ? await readlink(path).catch(() => undefined) : undefined;
    return target === undefined ? path : resolveLinks(resolve(dirname(path), target));
  }
}

/** Removes the temporary files that killed processes left for this path. Each may be as large as the store. */
async function removeLeftovers(place: string): Promise<void> {
  const beginning = `${basename(place)}${PART}`;
  const names = await readdir(dirname(place)).catch(() => []);
  for (const name of names) {
    const pid = name.startsWith(beginning) ? name.slice(beginning.length) : "";
    if (/^[1-9]\d*$/.test(pid) && !isAlive(Number(pid)))
      await rm(join(dirname(place), name), { force: true });
  }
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

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let written = 0; written < bytes.length; ) {
    written += (await file.write(bytes, written, bytes.length - written)).bytesWritten;
  }
}

async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  await directory.sync().finally(() => directory.close());
}

/** Whether a system call failed. This implies a file error, because the client wraps its network errors. */
function isFileError(error: unknown): boolean {
  return error instanceof Error && "syscall" in error && errnoOf(error) !== undefined;
}

function unwritable(path: string, error: unknown): CommandFailure {
  const problem = `${path} could not be written: ${describeSystemError(error)}`;
  return new CommandFailure(ExitCode.OUTPUT_FAILED, problem);
}
