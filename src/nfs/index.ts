/**
 * Serves a file system by NFS version 3 (RFC 1813), and mounts it: see docs/toolkit/nfs.md.
 * Start reading at `serveNfs` in server.ts, and continue with services.ts, which dispatches the calls. `adapter/`
 * turns a directory into a file system, and `process/` serves a local directory in a process of its own.
 *
 * ```ts
 * const mount = await mountNfs(await fromPromises(fs.promises, "/srv/data"), "/mnt/data");
 * ```
 */

import "../base/require-node.ts";

export { type FromPromisesOptions, fromPromises } from "./adapter/adapter.ts";
export { blockingFs } from "./adapter/blocking-fs.ts";
export type { PromisesFile, PromisesFs, PromisesStats } from "./adapter/promises-fs.ts";
export * from "./file-system.ts";
export { mountNfs, type NfsMount, type NfsMountOptions } from "./mount.ts";
export { type DirectoryServerOptions, serveDirectory } from "./process/serve-directory.ts";
export { type NfsServer, type NfsServerOptions, serveNfs } from "./server.ts";
export type { UserMappingOptions } from "./users.ts";
