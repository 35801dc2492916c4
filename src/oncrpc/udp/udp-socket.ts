import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";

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
export function createUdpSocket(ip: string, ipv6Only: boolean = false): Socket {
  return createSocket({
    type: isIPv6(ip) ? "udp6" : "udp4",
    // The system rejects this option for IPv4.
    ipv6Only: ipv6Only && isIPv6(ip),
    // The socket is only given IP addresses. A look-up would delay each datagram by a turn.
    lookup: (address, family, done) => done(null, address, Number(family)),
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
