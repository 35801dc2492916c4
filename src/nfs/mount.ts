import { execFile, spawnSync } from "node:child_process";
import { opendir, readlink, realpath } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { isUnderNohup } from "../base/nohup.ts";
import { shellCommand } from "../base/shell-command.ts";
import { closeOnSignals } from "../base/stop-signals.ts";
import { withInherited } from "../base/with-inherited.ts";
import { localRootOf } from "./adapter/local-exports.ts";
import { type FileSystem, fileError } from "./file-system.ts";
import { escapeMountPoint, mountsStartingWith } from "./kernel-state.ts";
import { LOOPBACK, mountCommand, serveOnReservedPort, serveOnUsualPort } from "./mount-command.ts";
import { serveForMount } from "./process/serve-for-mount.ts";
import { type NfsServerOptions, requireBooleans } from "./server.ts";
import { ignoring } from "./status.ts";

export interface NfsMountOptions extends Pick<NfsServerOptions, "onError" | "squash" | "anonymous"> {
  /**
   * The TCP port. By default, a port from 20000 to 29999 is derived from the directory's path, with any free
   * port as the fallback. Root gets a port from 665 to 744 if it can bind one. A mount that is taken over keeps its port, because open files depend on it.
   */
  readonly port?: number | undefined;
  /**
   * Whether the kernel may cache the result of a lookup for a second. Turn this off if files are often replaced
   * outside the mount, so that `stat` and a following `open` see the same file. Default: true.
   */
  readonly cacheLookups?: boolean | undefined;
}

export interface NfsMount {
  /** The absolute path of the mount point, with symbolic links resolved. */
  readonly directory: string;
  readonly port: number;
  /** The shell command that root can run to mount the directory. */
  readonly command: string;
  /** The error message of `mount`, if it failed. The server keeps running, so that root can run `command`. */
  readonly failure: string | undefined;
  /**
   * Unmounts the directory and stops the server.
   * @returns the shell command that root can run to unmount the directory, if it is still mounted
   */
  close(): Promise<string | undefined>;
  /** Calls `close()` at the end of an `await using` block, and throws if the directory is still mounted. */
  [Symbol.asyncDispose](): Promise<void>;
}

// Detect nohup at start-up, because the terminal may be gone by the time of the first mount.
isUnderNohup();

const LINKS_MAX = 40;
/** The time limit for commands such as `mount`, which keeps waiting while the file system returns EAGAIN. */
const COMMAND_TIMEOUT = { timeout: 120_000, killSignal: "SIGKILL" } as const;
/** The options for running `umount` at process exit. It needs a timeout, because the server can no longer respond. */
const AT_EXIT = { timeout: 10_000, killSignal: "SIGKILL", stdio: "ignore" } as const;

/** The functions that unmount the active mounts at exit. They share one listener. */
const exitUnmounts = new Set<() => void>();

/**
 * Serves a file system on loopback and mounts it (Linux only). A mount left behind by an earlier process is
 * reused. SIGINT, SIGTERM and SIGHUP unmount the directory, and then exit the process unless it has its own
 * signal listeners. Under `nohup`, SIGHUP is ignored. `process.exit()` and uncaught exceptions also unmount it.
 *
 * A local directory from `fromPromises` is served by a process of its own, as with `serveDirectory`. Other file
 * systems are served by this thread. A synchronous call on their mount deadlocks it, and so does starting a child whose
 * `cwd` or program is in the mount. Asynchronous calls are safe unless the file system needs the thread pool of Node.js.
 * @throws Error if the directory does not exist, or if the mount would hide the exported directory
 * @throws RpcTransportError `LISTEN_FAILED` if the port is in use, for example because the mount is already
 *   being served
 */
export async function mountNfs(
  files: FileSystem,
  path: string,
  options: NfsMountOptions = {},
): Promise<NfsMount> {
  const { cacheLookups = true, ...serverOptions } = withInherited(options, ["squash", "anonymous"]);
  requireBooleans({ cacheLookups });
  const directory = await resolveMountPoint(path);
  const oldPort = portMountedAt(directory);
  if (oldPort === undefined) await (await opendir(directory)).close();
  requireVisibleExport(files, directory);
  const serve = (port: number) => serveForMount(files, { ...serverOptions, port });
  const given = oldPort ?? options.port;
  const reserved =
    given === undefined && process.getuid?.() === 0 ? await serveOnReservedPort(directory, serve) : undefined;
  const server = reserved ?? (await serveOnUsualPort(directory, given, serve));
  const { port } = server;
  const mount = mountCommand({ host: LOOPBACK, port }, directory, {
    cacheLookups,
    readOnly: files.writer === undefined,
  });
  // The unmount is lazy, so that a shell in the directory cannot prevent it. It does not access the mount, which may
  // not respond.
  const unmount = ["umount", "-lci", directory];
  let command = shellCommand(mount);
  const takeOver = async (): Promise<string | undefined> => {
    const mismatch = await findMismatch(directory, files, cacheLookups);
    if (mismatch === undefined) return undefined;
    const failure = await failureOf(unmount);
    if (failure === undefined) return failureOf(mount);
    command = `${shellCommand(unmount)} && ${command}`;
    return `the existing mount ${mismatch}, and cannot be replaced: ${failure}`;
  };
  const mounted = oldPort === undefined ? failureOf(mount) : takeOver();
  const unmountAtExit = (): void => {
    if (portMountedAt(directory) === port) spawnSync(unmount[0]!, unmount.slice(1), AT_EXIT);
  };
  const end = async (): Promise<string | undefined> => {
    await mounted;
    const isLeft = portMountedAt(directory) === port && (await failureOf(unmount)) !== undefined;
    await server.close();
    exitUnmounts.delete(unmountAtExit);
    if (exitUnmounts.size === 0) process.off("exit", onExit);
    stopListening();
    return isLeft ? shellCommand(unmount) : undefined;
  };
  let ended: Promise<string | undefined> | undefined;
  const close = (): Promise<string | undefined> => {
    ended ??= end();
    return ended;
  };
  // No signal may skip the unmount, because a mount without a server blocks every program that touches it.
  const stopListening = closeOnSignals({ close, isInterruptible: false, leavesHangUpToProgram: false });
  if (exitUnmounts.size === 0) process.on("exit", onExit);
  exitUnmounts.add(unmountAtExit);
  const failure = await mounted;
  return {
    directory,
    port,
    command,
    failure,
    close,
    [Symbol.asyncDispose]: () => close().then(requireUnmounted),
  };
}

function requireUnmounted(command: string | undefined): void {
  if (command !== undefined) throw new Error(`the directory is still mounted; as root, run: ${command}`);
}

/** Throws if the mount would hide the exported directory. The server would deadlock by accessing its own mount. */
function requireVisibleExport(files: FileSystem, directory: string): void {
  const root = localRootOf(files);
  if (root === undefined || !join(root, "/").startsWith(join(directory, "/"))) return;
  const message = `mounting on ${directory} would hide the exported directory ${root}; choose another mount point`;
  throw Object.assign(fileError("EINVAL"), { message });
}

/** Returns the reason why the existing mount cannot be reused, if there is one. The server must be running. */
async function findMismatch(
  directory: string,
  files: FileSystem,
  cacheLookups: boolean,
): Promise<string | undefined> {
  const flags = flagsMountedAt(directory);
  if (files.writer !== undefined && flags.includes("ro")) return "is read-only";
  // A mount with unwanted lookup caching still works, so report it only to root, who can replace the mount.
  if (!cacheLookups && !flags.includes("lookupcache=none") && process.getuid?.() === 0)
    return "caches lookups";
  // Test the mount with statfs, which the kernel never caches. Use a child process, because a call from this process
  // could occupy a thread that the server needs.
  const failure = await failureOf(["env", "LC_ALL=C", "stat", "-f", directory]);
  // Treat a stale or invalid root handle as a mount of another export. Error 521 is the kernel's EBADHANDLE.
  return /(Stale (NFS )?file handle|Unknown error 521)$/.test(failure ?? "")
    ? "belongs to another export"
    : undefined;
}

function onExit(): void {
  for (const unmountAtExit of exitUnmounts) unmountAtExit();
}

/** Resolves a path like `realpath`, but never accesses an existing mount there, which would hang without a server. */
export async function resolveMountPoint(given: string): Promise<string> {
  let path = resolve(given);
  for (let links = 0; links < LINKS_MAX; links++) {
    path = join(await realpath(dirname(path)), basename(path));
    if (portMountedAt(path) !== undefined) return path;
    const target = await readlink(path).catch(ignoring("EINVAL"));
    if (target === undefined) break;
    path = resolve(dirname(path), target);
  }
  return path;
}

function portMountedAt(directory: string): number | undefined {
  const flag = flagsMountedAt(directory).find((one) => one.startsWith("port="));
  return flag === undefined ? undefined : Number(flag.slice("port=".length));
}

function flagsMountedAt(directory: string): string[] {
  const escaped = escapeMountPoint(directory);
  const line = mountsStartingWith(directory).findLast((one) =>
    one.startsWith(`${LOOPBACK}:/ ${escaped} nfs `),
  );
  return line?.split(" ")[3]?.split(",") ?? [];
}

/** Runs a command. Returns its error message, or undefined if it succeeded. */
function failureOf([program, ...args]: readonly string[]): Promise<string | undefined> {
  return new Promise((done) =>
    execFile(program!, args, COMMAND_TIMEOUT, (error, _stdout, stderr) =>
      done(error === null ? undefined : stderr.split("\n")[0] || error.message),
    ),
  );
}
