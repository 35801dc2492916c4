import { plainDirectoryOf } from "../adapter/local-exports.ts";
import type { FileSystem } from "../file-system.ts";
import { type NfsServer, type NfsServerOptions, serveNfs, settingsOf } from "../server.ts";
import { ProcessStartError, startProcess } from "./serve-directory.ts";

/** How often a program's user is checked. Node.js has no event for a change. */
const USER_CHECK_MS = 100;

/** Serves a local directory in its own process if that can start, and any other file system in this thread. */
export async function serveForMount(files: FileSystem, options: NfsServerOptions): Promise<NfsServer> {
  const directory = plainDirectoryOf(files);
  if (directory === undefined) return serveNfs(files, options);
  const isRoot = process.geteuid?.() === 0;
  try {
    const child = await startProcess(directory, settingsOf(options, !directory.readOnly));
    return isRoot ? untilRootIsDropped(child, files, options) : child;
  } catch (error) {
    if (!(error instanceof ProcessStartError)) throw error;
    return serveNfs(files, options);
  }
}

/**
 * Moves the server into this thread when the program gives up root, because the child would keep its privileges. A new
 * child might not be allowed to read its own code. File handles stay valid, so the kernel only has to reconnect.
 */
function untilRootIsDropped(child: NfsServer, files: FileSystem, options: NfsServerOptions): NfsServer {
  const { host, port } = child;
  let current = Promise.resolve(child);
  const timer = setInterval(() => {
    if (process.geteuid!() === 0) return;
    clearInterval(timer);
    current = child
      .close()
      .then(() => serveNfs(files, { ...options, port }))
      .catch((error: unknown) => {
        settingsOf(options, false).onError(error);
        return child;
      });
  }, USER_CHECK_MS).unref();
  const close = async (): Promise<void> => {
    clearInterval(timer);
    await (await current).close();
  };
  return { host, port, close, [Symbol.asyncDispose]: close };
}
