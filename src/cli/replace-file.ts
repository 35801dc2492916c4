import { type Stats, writeFileSync } from "node:fs";
import { type FileHandle, open, readlink, realpath, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";
import { closing } from "../base/closing.ts";
import { syncDirectory } from "../base/os/sync.ts";
import { describeSystemError, errnoOf, firstError } from "../base/system-error.ts";
import { DurableWriter, writeAll } from "./durable-writer.ts";
import { CommandFailure, ExitCode } from "./exit-codes.ts";
import { withTemporaryName } from "./temporary-file.ts";

export type Write = (bytes: Uint8Array) => Promise<void>;
export type Fill<T> = (write: Write) => Promise<T>;

const OWNER_ONLY = 0o600;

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
  return writingTo(path, place, async (unfinished) => {
    const file = await open(unfinished, "wx", mode === "keep" ? OWNER_ONLY : mode);
    await using writer = closing(new DurableWriter(file));
    if (mode === "keep" && old !== undefined) await copyPermissions(old, file);
    const result = await fill((bytes) => writer.write(bytes));
    await writer.finish();
    await rename(unfinished, place);
    await syncDirectory(dirname(place));
    return result;
  });
}

/**
 * Atomically creates a private file whose name depends on its content. A failure leaves no file.
 * @param prefix  the start of the temporary file's path, in the directory of the new file
 * @param pathFor  returns the final path once the temporary file is on disk, or throws to discard that file
 */
export function createFile<T>(
  prefix: string,
  fill: Fill<T>,
  pathFor: (unfinished: string, result: T) => Promise<string>,
): Promise<{ readonly path: string; readonly result: T }> {
  return writingTo(dirname(prefix), prefix, async (unfinished) => {
    const file = await open(unfinished, "wx", OWNER_ONLY);
    await using writer = closing(new DurableWriter(file));
    const result = await fill((bytes) => writer.write(bytes));
    await writer.finish();
    const path = await pathFor(unfinished, result);
    await rename(unfinished, path);
    await syncDirectory(dirname(path)).catch(async (error: unknown) => {
      await rm(path, { force: true });
      throw error;
    });
    return { path, result };
  });
}

/** Fills a temporary file beside `path`, passes its name to `use`, and removes it. `path` itself is not touched. */
export function withScratchFile<T>(
  path: string,
  fill: Fill<unknown>,
  use: (scratch: string) => Promise<T>,
): Promise<T> {
  return writingTo(path, `${path}.scratch`, async (scratch) => {
    {
      await using file = closing(await open(scratch, "wx", OWNER_ONLY));
      await fill((bytes) => writeAll(file, bytes));
    }
    const result = await use(scratch);
    await rm(scratch);
    return result;
  });
}

/** Like `withTemporaryName`, but reports a file error as a failure to write `path`. */
async function writingTo<T>(path: string, prefix: string, use: (name: string) => Promise<T>): Promise<T> {
  try {
    return await withTemporaryName(prefix, use);
  } catch (failure) {
    const error = firstError(failure);
    throw isFileError(error) ? unwritable(path, error) : error;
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

/** Whether `writeOutputFile` would continue the output of an open descriptor, and so replace nothing. */
export async function isOwnDescriptor(path: string): Promise<boolean> {
  return (await descriptorAt(path))?.isOwn === true;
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

/** Whether a system call failed. This implies a file error, because the client wraps its network errors. */
function isFileError(error: unknown): boolean {
  return error instanceof Error && "syscall" in error && errnoOf(error) !== undefined;
}

function unwritable(path: string, error: unknown): CommandFailure {
  const problem = `${path} could not be written: ${describeSystemError(error)}`;
  const failure = new CommandFailure(ExitCode.OUTPUT_FAILED, problem);
  failure.cause = error;
  return failure;
}
