import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { loadBuiltin } from "../../base/load-builtin.ts";
import { errnoOf } from "../../base/system-error.ts";
import type { InheritedSocket } from "../stream/inherited-socket.ts";

/** The maximum UDP payload over IPv4: 65,535 bytes, less the headers of IP (RFC 791) and UDP (RFC 768). */
export const UDP_MESSAGE_MAX = 65_507;

/** The datagram buffer size of standard C RPC programs: libtirpc's `UDPMSGSIZE`. */
export const UDP_MESSAGE_STOCK = 8800;

/** The default size of a socket's receive buffer. It holds several hundred datagrams while the process is busy. */
const DEFAULT_RECEIVE_BUFFER_BYTES = 1 << 20;

/**
 * Creates an unbound socket for the address family of `ip`.
 * @param ipv6Only  whether a socket on `::` ignores IPv4 traffic
 */
export function createUdpSocket(ip: string, ipv6Only: boolean = false, reuseAddr: boolean = false): Socket {
  return createSocket({
    reuseAddr,
    type: isIPv6(ip) ? "udp6" : "udp4",
    // Set `ipv6Only` only on IPv6 sockets, because the operating system rejects it for IPv4.
    ipv6Only: ipv6Only && isIPv6(ip),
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

/**
 * Binds a server's socket. A `node:cluster` worker that lacks the privilege for the port asks its primary to bind it.
 * That is safe only for such ports, because Node sets SO_REUSEADDR on every UDP socket that it passes to a worker.
 */
async function bindServerUdp(socket: Socket, port: number, address: string): Promise<void> {
  try {
    await bindUdp(socket, port, address);
  } catch (error) {
    if (errnoOf(error) !== "EACCES" || !loadBuiltin("node:cluster").isWorker) throw error;
    await once(socket.bind({ port, address }), "listening");
  }
}

/** Closes a server's socket, which `node:cluster` may have closed already if the primary had bound it. */
export function closeServerUdp(socket: Socket): void {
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
 * Binds a server's sockets for one port. Rejects with the operating system's error on failure.
 *
 * The system chooses the source address of a reply from a wildcard socket, and it may differ from the address that was
 * called. So on a host with several addresses, each address also gets its own socket, unless `oneSocket` is set. By
 * default that happens only on a privileged port, because other users could bind a shared port too.
 */
export async function serverSockets(
  ip: string,
  port: number,
  ipv6Only: boolean,
  oneSocket: boolean | undefined,
): Promise<Socket[]> {
  const open = async (address: string, at: number, isShared: boolean): Promise<Socket> => {
    const socket = createUdpSocket(address, ipv6Only, isShared);
    await bindServerUdp(socket, at, address).catch((error: unknown) => {
      socket.close();
      throw error;
    });
    return socket;
  };
  // Bind without SO_REUSEADDR first, to detect another server on the port.
  const only = await open(ip, port, false);
  const addresses = (oneSocket ?? !isPrivileged(port)) ? [] : addressesBehind(ip, ipv6Only);
  if (addresses.length === 0) return [only];
  const bound = only.address().port;
  await new Promise<void>((resolve) => only.close(resolve));
  const all = await open(ip, bound, true);
  const each = await Promise.allSettled(addresses.map((address) => open(address, bound, true)));
  return [all, ...each.flatMap((one) => (one.status === "fulfilled" ? one.value : []))];
}

/** Whether binding a port requires privileges. Containers often lower the boundary to 0. */
function isPrivileged(port: number): boolean {
  if (port === 0) return false;
  try {
    return port < Number(readFileSync("/proc/sys/net/ipv4/ip_unprivileged_port_start", "latin1"));
  } catch {
    return port < 1024;
  }
}

/**
 * Lists the local addresses that the wildcard `ip` covers, except loopback and link-local IPv6 addresses. An address
 * family with only one address is omitted, because its replies always have the right source.
 */
function addressesBehind(ip: string, ipv6Only: boolean): string[] {
  const families = ip === "0.0.0.0" ? ["IPv4"] : ip !== "::" ? [] : ipv6Only ? ["IPv6"] : ["IPv4", "IPv6"];
  return families.flatMap((wanted) => {
    const addresses = Object.values(networkInterfaces())
      .flatMap((some) => some ?? [])
      .filter(({ family, address }) => family === wanted && !/^(127\.|::1$|fe80:)/.test(address))
      .map(({ address }) => address);
    return addresses.length > 1 ? [...new Set(addresses)] : [];
  });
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
