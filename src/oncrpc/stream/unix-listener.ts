import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import type { Socket } from "node:net";
import { dirname } from "node:path";
import type { OnConnectionError } from "../contain.ts";
import type { ByteStream } from "./byte-stream.ts";
import { type Listener, listenFailed, listenProblem, listenSocket } from "./listener.ts";
import { showPath, UNIX_PATH_BYTES_MAX, unixPathProblem } from "./unix-path.ts";
import { UnixSocketFile } from "./unix-socket-file.ts";
import { unixStream } from "./unix-stream.ts";

/**
 * Listens on a Unix-domain socket, and hands each connection to `accept`. A socket file that a server left
 * behind when it was killed is replaced; one that a server listens on is not, nor a file of another kind.
 *
 * The socket is created under a temporary name beside `path`, and moved there once it listens. So clients
 * never find a socket that is not listening yet, and Node, which unlinks the original name on close, leaves a
 * successor's file alone.
 *
 * @throws RpcTransportError `LISTEN_FAILED`
 */
export async function listenUnix(
  path: string,
  accept: (stream: ByteStream, socket: Socket) => void,
  onError?: OnConnectionError,
): Promise<Listener<string>> {
  const problem = unixPathProblem(path);
  if (problem !== undefined) throw listenProblem(showPath(path), problem);
  const directory = dirname(path);
  // Check the directory first, because Node reports a missing directory as "permission denied".
  if (!isDirectory(directory, path)) throw listenProblem(path, `there is no directory ${directory}`);
  const made = `${directory}/.${randomBytes(6).toString("hex")}`;
  const spareBytes = UNIX_PATH_BYTES_MAX - Buffer.byteLength(made);
  if (spareBytes < 0)
    throw listenProblem(path, `the path of its directory is too long, by ${-spareBytes} bytes`);
  const server = await listenSocket(
    { path: made },
    path,
    (socket) => accept(unixStream(socket, path), socket),
    onError,
  );
  try {
    const file = await UnixSocketFile.place(made, path);
    return {
      address: path,
      close: () => {
        file.remove();
        server.close();
      },
    };
  } catch (error) {
    server.close();
    throw error;
  }
}

/** @param path  the socket's path, for the error message if access is denied */
function isDirectory(directory: string, path: string): boolean {
  try {
    return statSync(directory, { throwIfNoEntry: false })?.isDirectory() === true;
  } catch (error) {
    throw listenFailed(path, error);
  }
}
