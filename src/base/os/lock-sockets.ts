/** The Unix sockets that lock a directory. The kernel closes them however their process ends. */
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { IS_WINDOWS } from "./platform.ts";

/** Whether a directory can contain a socket. On Windows, Node.js has only named pipes, which are not files. */
export const HAS_LOCK_SOCKETS: boolean = !IS_WINDOWS;

/**
 * The longest path of a Unix socket. Including its final 0, sun_path has 108 bytes on Linux (unix(7)), and 104 on macOS
 * and the BSDs (unix(4)).
 */
export const SOCKET_PATH_MAX: number = process.platform === "linux" ? 107 : 103;

/** Listens on a socket at `path`, which is removed when the server closes. */
export async function listenAt(path: string, onConnection: (socket: Socket) => void): Promise<Server> {
  const server = createServer(onConnection);
  // Ignore a failure to accept a connection. The peer then gets no response.
  server.on("error", () => {});
  await once(server.listen(path), "listening");
  return server;
}
