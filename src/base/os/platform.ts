/*
 * This folder has the operations that differ between Linux, macOS and Windows: syncing files and directories
 * (`sync.ts`), the sockets that lock a directory (`lock-sockets.ts`), and stopping a process tree (`job-processes.ts`).
 * Start reading at `sync.ts`; each of the three can be read on its own.
 */

export const IS_WINDOWS: boolean = process.platform === "win32";
