import { once } from "node:events";
import { type AddressInfo, createServer, Socket } from "node:net";
import { describeSystemError } from "../base/system-error.ts";
import { KvServerError } from "../kv/platform/server-error.ts";

export const LOOPBACK = "127.0.0.1";

export interface ReservedPort {
  readonly port: number;
  /** Whether the system has just chosen the port, so that no cluster has a member there. */
  readonly isPrivate: boolean;
  release(): void;
}

/**
 * Reserves a free port on the loopback address, by keeping an accepted connection open after its listener has closed.
 *
 * The kernel does not choose a port that has a connection, either for a listener on port 0 or for an outgoing
 * connection. A server can still listen on it by number, because Node.js sets SO_REUSEADDR.
 *
 * A port that is found and released could be taken by another test worker. A listening socket that the application
 * holds would make a killed server appear to hang, and macOS lets no server bind beside a `net.BoundSocket`.
 *
 * @throws KvServerError `CANNOT_LISTEN`
 */
export async function reserveLoopbackPort(): Promise<ReservedPort> {
  const caller = new Socket().on("error", () => {});
  const sockets = [caller];
  const listener = createServer((socket) => sockets.push(socket.on("error", () => {})));
  const release = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  try {
    // Listen with `exclusive`, because all workers of node:cluster would otherwise get the same port.
    await once(listener.listen({ host: LOOPBACK, port: 0, exclusive: true }), "listening");
    const { port } = listener.address() as AddressInfo;
    await new Promise((resolve, reject) => {
      listener.on("error", reject).on("connection", (socket) => {
        if (socket.remotePort === caller.localPort) resolve(undefined);
      });
      // Report an early close as a lack of file descriptors: the listener then drops connections without an error
      // event.
      caller.on("error", reject).on("close", () => reject(new Error("too many open files")));
      caller.connect(port, LOOPBACK);
    });
    return { port, isPrivate: true, release };
  } catch (cause) {
    release();
    throw new KvServerError(
      "CANNOT_LISTEN",
      `cannot reserve a port on ${LOOPBACK}: ${describeSystemError(cause)}`,
      cause,
    );
  } finally {
    listener.close();
  }
}
