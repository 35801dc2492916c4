import { fsync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { closing } from "../closing.ts";
import { IS_WINDOWS } from "./platform.ts";

/**
 * Makes a file's content durable. On Windows, the file must be open for writing. On macOS, Node.js uses F_FULLFSYNC,
 * which also flushes the drive's cache.
 */
export function syncFile(file: Pick<FileHandle, "fd">): Promise<void> {
  // Sync the descriptor, because Yarn's Plug'n'Play replaces `FileHandle` with a class whose `sync` throws.
  return new Promise((resolve, reject) => fsync(file.fd, (error) => (error ? reject(error) : resolve())));
}

/** Makes the creation, renaming and removal of a directory's entries durable. Windows cannot sync a directory. */
export async function syncOpenDirectory(directory: FileHandle): Promise<void> {
  if (!IS_WINDOWS) await syncFile(directory);
}

/** Like `syncOpenDirectory`, for a directory that is not open. */
export async function syncDirectory(path: string): Promise<void> {
  await using directory = closing(await open(path, "r"));
  await syncOpenDirectory(directory);
}
