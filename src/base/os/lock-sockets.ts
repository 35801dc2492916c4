/**
 * Local sockets that are listed in a directory, and that the kernel closes however their process ends.
 *
 * On Unix, such a socket is a file in the directory. Windows has named pipes instead, which are not in the file system,
 * so an empty file in the directory stands for the pipe of the same name. The name must be unique on the machine.
 */
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { basename } from "node:path";
import { IS_WINDOWS } from "./platform.ts";

/**
 * The longest path of a Unix socket. Including its final 0, sun_path has 108 bytes on Linux (unix(7)), and 104 on macOS
 * and the BSDs (unix(4)).
 */
const UNIX_PATH_MAX = process.platform === "linux" ? 107 : 103;

/** The longest path that `listenAt` accepts, in bytes. */
export const SOCKET_PATH_MAX: number = IS_WINDOWS ? Number.POSITIVE_INFINITY : UNIX_PATH_MAX;

/** Listens on a socket that is listed at `path` until the server closes. */
export async function listenAt(path: string, onConnection: (socket: Socket) => void): Promise<Server> {
  const server = createServer(onConnection);
  // Ignore a failure to accept a connection. The peer then gets no response.
  server.on("error", () => {});
  await once(server.listen(addressOf(path)), "listening");
  if (IS_WINDOWS) listPipe(server, path);
  return server;
}

/** Connects to the socket at `path`. This fails with ECONNREFUSED or ENOENT if the socket's process has ended. */
export function connectTo(path: string): Socket {
  return connect(addressOf(path));
}

function addressOf(path: string): string {
  return IS_WINDOWS ? `\\\\.\\pipe\\sundial-${basename(path)}` : path;
}

function listPipe(server: Server, path: string): void {
  try {
    writeFileSync(path, "", { flag: "wx" });
  } catch (error) {
    server.close();
    throw error;
  }
  server.once("close", () => rmSync(path, { force: true }));
}
