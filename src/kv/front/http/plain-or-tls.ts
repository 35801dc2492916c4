import type { Server } from "node:https";
import { HTTP_RECEIVE_TIMEOUT_MS } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import type { Socket } from "./connection.ts";

/** The first byte of a TLS handshake (RFC 8446 §5.1). No HTTP method begins with it. */
const TLS_HANDSHAKE = 22;

/**
 * Makes a new HTTPS server accept plain HTTP too. The first byte of each connection selects the protocol, and both
 * share the server's limits and timeouts.
 */
export function acceptPlainToo(server: Server): void {
  // Node.js starts the handshake in its listener for `connection`, and HTTP in its listener for `secureConnection`.
  const startTls = server.listeners("connection")[0] as (socket: Socket) => void;
  const startHttp = server.listeners("secureConnection")[0] as (socket: Socket) => void;
  server.off("connection", startTls);
  server.on("connection", (socket: Socket) =>
    peekFirstByte(socket, (byte) => {
      if (byte === TLS_HANDSHAKE) return startTls.call(server, socket);
      socket.allowHalfOpen = true;
      startHttp.call(server, socket);
      socket.resume();
    }),
  );
}

/** Reports a socket's first byte, and leaves the socket paused with its data unread. A silent socket is closed. */
function peekFirstByte(socket: Socket, onByte: (byte: number) => void): void {
  const close = (): void => void socket.destroy();
  const cancelTimeout = realClock.after(HTTP_RECEIVE_TIMEOUT_MS, close);
  socket.on("error", close).once("close", cancelTimeout);
  socket.once("data", (chunk: Buffer) => {
    cancelTimeout();
    socket.pause().unshift(chunk);
    onByte(chunk[0]!);
  });
}
