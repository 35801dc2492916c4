import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { errnoOf } from "../../base/system-error.ts";
import type { InheritedSocket } from "../stream/inherited-socket.ts";
import { workerGroup } from "./worker-group.ts";

/** The maximum UDP payload over IPv4: 65,535 bytes, less the headers of IP (RFC 791) and UDP (RFC 768). */
export const UDP_MESSAGE_MAX = 65_507;

/** The datagram buffer size of standard C RPC programs: libtirpc's `UDPMSGSIZE`. */
export const UDP_MESSAGE_STOCK = 8800;

/** The default size of a socket's receive buffer. It holds several hundred datagrams while the process is busy. */
const DEFAULT_RECEIVE_BUFFER_BYTES = 1 << 20;

/** The sockets that a `node:cluster` primary has bound for this worker. */
const boundByPrimary = new WeakSet<Socket>();

/** Who may bind further sockets to a socket's port. `sameUser` is SO_REUSEPORT, and `anyUser` is SO_REUSEADDR. */
export type PortSharing = "none" | "sameUser" | "anyUser";

/**
 * Creates an unbound socket for the address family of `ip`.
 * @param ipv6Only  whether a socket on `::` ignores IPv4 traffic
 */
export function createUdpSocket(
  ip: string,
  ipv6Only: boolean = false,
  sharing: PortSharing = "none",
): Socket {
  return createSocket({
    reuseAddr: sharing === "anyUser",
    ...(sharing === "sameUser" && { reusePort: true }),
    type: isIPv6(ip) ? "udp6" : "udp4",
    // Set `ipv6Only` only on IPv6 sockets, because the operating system rejects it for IPv4.
    ipv6Only: ipv6Only && isIPv6(ip),
    // macOS rejects a datagram that is larger than the send buffer, which has 9,216 bytes by default.
    ...(process.platform === "darwin" && { sendBufferSize: UDP_MESSAGE_MAX }),
    // Bypass DNS, since the socket is only given IP addresses. Node's lookup would delay each datagram by a tick.
    lookup: (address, family, done) => done(null, address, Number(family)),
  });
}

/** Binds a socket. If this rejects with an operating system error, the socket can still be bound to another port. */
export async function bindUdp(socket: Socket, port: number, address?: string): Promise<void> {
  const bound = once(socket, "listening");
  // Bind with `exclusive`, because all workers of node:cluster would otherwise share one socket.
  socket.bind({ port, exclusive: true, ...(address !== undefined && { address }) });
  await bound;
}

/** Creates and binds a server's socket. Rejects with the operating system's error on failure. */
export async function openServerUdp(
  ip: string,
  port: number,
  ipv6Only: boolean,
  sharing: PortSharing,
): Promise<Socket> {
  const socket = createUdpSocket(ip, ipv6Only, sharing);
  await bindServerUdp(socket, port, ip).catch((error: unknown) => {
    socket.close();
    throw error;
  });
  return socket;
}

/**
 * Binds a server's socket. A `node:cluster` worker that lacks the privilege for the port asks its primary to bind it.
 * That is safe only for such ports, because Node sets SO_REUSEADDR on every UDP socket that it passes to a worker.
 */
async function bindServerUdp(socket: Socket, port: number, address: string): Promise<void> {
  try {
    await bindUdp(socket, port, address);
  } catch (error) {
    if (errnoOf(error) !== "EACCES") throw error;
    const { worker } = process.getBuiltinModule("node:cluster");
    // The primary ignores the requests of a worker that is disconnecting, so do not wait for its answer then.
    if (worker === undefined || worker.exitedAfterDisconnect) throw error;
    const signal = (await workerGroup())?.disconnecting;
    await once(socket.bind({ port, address }), "listening", { signal });
    boundByPrimary.add(socket);
  }
}

/**
 * When a worker disconnects, `node:cluster` closes the sockets that the primary has bound, and their calls in flight would
 * run again in another worker. This calls `onRequest` instead. The disconnect then waits for `closeServerUdp`.
 */
export function deferClusterClose(socket: Socket, onRequest: () => void): void {
  if (!boundByPrimary.has(socket)) return;
  socket.close = (onClosed) => {
    if (onClosed !== undefined) socket.once("close", onClosed);
    // Wait until `node:cluster` has gone through all of its sockets, because `onRequest` may close some of them.
    process.nextTick(onRequest);
    return socket;
  };
}

/** Closes a server's socket, which `node:cluster` may have closed already if the primary had bound it. */
export function closeServerUdp(socket: Socket): void {
  // Undo `deferClusterClose`.
  if (boundByPrimary.has(socket)) Reflect.deleteProperty(socket, "close");
  try {
    socket.close();
  } catch (error) {
    if (errnoOf(error) !== "ERR_SOCKET_DGRAM_NOT_RUNNING") throw error;
  }
}

/** Takes over a socket that another process has bound. */
export function inheritedUdpSocket({ fd, ipv6 = false }: InheritedSocket): Socket {
  // Reject descriptor 0, which Node would ignore, binding a random port instead.
  if (fd === 0) throw new Error("Node cannot use descriptor 0 for UDP; redirect it with 3<&0 and pass fd: 3");
  const socket = createUdpSocket(ipv6 ? "::" : "0.0.0.0");
  try {
    socket.bind({ fd, exclusive: true });
    const { family } = socket.address();
    if ((family === "IPv6") !== ipv6) throw new Error(`it is an ${family} socket; pass ipv6: ${!ipv6}`);
    return socket;
  } catch (error) {
    socket.close();
    throw error;
  }
}

/**
 * Sets the receive buffer size of a bound socket. Some systems refuse a size above their limit; their default
 * then applies.
 */
export function setReceiveBuffer(socket: Socket, bytes: number = DEFAULT_RECEIVE_BUFFER_BYTES): void {
  try {
    socket.setRecvBufferSize(bytes);
  } catch {}
}
