import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";

/**
 * The most that one datagram carries over IPv4: 65,535 bytes, less the headers of IP (RFC 791) and UDP (RFC
 * 768).
 */
export const UDP_MESSAGE_MAX = 65_507;

/** What stock RPC programs have room for: `UDPMSGSIZE` of libtirpc. */
export const UDP_MESSAGE_STOCK = 8800;

/** Several hundred datagrams that came while the process was busy with something else. */
const DEFAULT_RECEIVE_BUFFER_BYTES = 1 << 20;

/**
 * Makes a socket of the family of `ip`; it is not bound yet.
 * @param ipv6Only  on `::`, do without the addresses of IPv4
 */
export function createUdpSocket(ip: string, ipv6Only: boolean = false, reuseAddr: boolean = false): Socket {
  return createSocket({
    reuseAddr,
    type: isIPv6(ip) ? "udp6" : "udp4",
    // The system rejects this option for IPv4.
    ipv6Only: ipv6Only && isIPv6(ip),
    // The socket is only given IP addresses. A look-up would delay each datagram by a turn.
    lookup: (address, family, done) => done(null, address, Number(family)),
  });
}

/** @throws Error of the system (the promise); the socket can then be bound elsewhere */
export async function bindUdp(socket: Socket, port: number, address?: string): Promise<void> {
  const bound = once(socket, "listening");
  socket.bind(port, address);
  await bound;
}

/**
 * The sockets of a server on one port. A reply from a socket on all addresses has the source that the system chooses, which
 * need not be the one that was called. So where there is a choice, each address also gets a socket, unless `isAlone`.
 * @throws Error of the system (the promise)
 */
export async function serverSockets(
  ip: string,
  port: number,
  ipv6Only: boolean,
  isAlone: boolean,
): Promise<Socket[]> {
  const open = async (address: string, at: number, isShared: boolean): Promise<Socket> => {
    const socket = createUdpSocket(address, ipv6Only, isShared);
    await bindUdp(socket, at, address).catch((error: unknown) => {
      socket.close();
      throw error;
    });
    return socket;
  };
  // This fails if another server has the port, which sockets that share theirs would not notice.
  const only = await open(ip, port, false);
  const addresses = isAlone ? [] : addressesBehind(ip, ipv6Only);
  if (addresses.length === 0) return [only];
  const bound = only.address().port;
  await new Promise<void>((resolve) => only.close(resolve));
  const all = await open(ip, bound, true);
  const each = await Promise.allSettled(addresses.map((address) => open(address, bound, true)));
  return [all, ...each.flatMap((one) => (one.status === "fulfilled" ? one.value : []))];
}

/** Of the families that a wildcard covers, the addresses of those that have several. */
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
