import { connect, type NetConnectOpts, type Socket } from "node:net";

const READ_BYTES = 65_536;
/** The read buffer for all sockets that have `sharesBuffer` set. */
let readBuffer: Buffer | undefined;

export type SocketTarget = NetConnectOpts & {
  /**
   * Read into one shared buffer. The socket then starts paused, emits "data" events, and does not support `read`. This
   * saves Node a buffer and its stream machinery for each read. Default: false.
   */
  readonly sharesBuffer?: boolean;
};

/**
 * Connects a socket with `allowHalfOpen`, so it stays writable after the peer closes its sending side.
 *
 * @param signal  cancels the attempt
 * @throws Error from the operating system, with the errno in `code`
 */
export function connectSocket(to: SocketTarget, signal: AbortSignal): Promise<Socket> {
  if (signal.aborted) return Promise.reject(signal.reason);
  return new Promise((resolve, reject) => {
    const socket = (to.sharesBuffer === true ? connectSharing : connect)({ ...to, allowHalfOpen: true });
    const giveUp = (): void => {
      socket.destroy();
      reject(signal.reason);
    };
    const fail = (error: Error): void => {
      signal.removeEventListener("abort", giveUp);
      reject(error);
    };
    signal.addEventListener("abort", giveUp, { once: true });
    socket.once("error", fail);
    socket.once("connect", () => {
      signal.removeEventListener("abort", giveUp);
      socket.off("error", fail);
      resolve(socket);
    });
  });
}

function connectSharing(to: NetConnectOpts): Socket {
  readBuffer ??= Buffer.allocUnsafeSlow(READ_BYTES);
  const { buffer } = readBuffer;
  const callback = (length: number): boolean => {
    const chunk = Buffer.allocUnsafe(length);
    chunk.set(new Uint8Array(buffer, 0, length));
    socket.emit("data", chunk);
    // Return false to stop reading if the socket is paused. Node starts reading in the tick after a `resume`, even if
    // `pause` has been called since.
    return !socket.isPaused();
  };
  const socket = connect({ ...to, onread: { buffer: readBuffer, callback } });
  return socket.pause();
}
