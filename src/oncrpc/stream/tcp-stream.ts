import { isIP, type Socket } from "node:net";
import { timerDelay } from "../../base/timer-delay.ts";
import { formatAddress, type HostPort, plainIp } from "../address.ts";
import type { ByteStream, ClientTransport } from "./byte-stream.ts";
import { connectSocket } from "./connect-socket.ts";
import { DuplexStream } from "./duplex-stream.ts";
import { fromLocalPort, type LocalEnd } from "./local-end.ts";
import { LOCALHOST } from "./localhost.ts";
import { lookUp } from "./look-up.ts";

const TIMEOUT_MS = 5_000;
/** After this time without traffic the kernel asks whether the other machine is still there. */
const KEEP_ALIVE_DELAY_MS = 30_000;

/** A {@link ByteStream} over a connected TCP socket. */
export function tcpStream(socket: Socket): ByteStream {
  return new DuplexStream(socket, "tcp", prepareTcp(socket), true);
}

/** Sets a connected socket up for RPC. Returns the address of its peer. */
export function prepareTcp(socket: Socket): string {
  socket.setNoDelay(true);
  socket.setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
  return formatAddress(plainIp(socket.remoteAddress ?? "unknown"), socket.remotePort ?? 0);
}

/** Connects to a server over TCP. If the host name has several addresses, all of them are tried. */
export function tcpTransport(server: HostPort, local: LocalEnd = {}): ClientTransport {
  return {
    target: formatAddress(server.host, server.port),
    connect: async (signal, timeoutMs) => tcpStream(await connectTcp(server, signal, timeoutMs, true, local)),
  };
}

/**
 * Connects a socket to a server, at one of its addresses.
 *
 * @param signal  aborting it gives up
 * @param timeoutMs  when it will be given up; the first address of several has half of that. Default: 5 s
 * @param sharesBuffer  see `SocketTarget`
 * @throws Error of the system, with its errno in `code`
 */
export async function connectTcp(
  { host, port }: HostPort,
  signal: AbortSignal,
  timeoutMs: number = TIMEOUT_MS,
  sharesBuffer: boolean = false,
  local: LocalEnd = {},
): Promise<Socket> {
  const autoSelectFamilyAttemptTimeout = Math.max(10, Math.floor(timerDelay(timeoutMs) / 2));
  const { localAddress } = local;
  const from = localAddress === undefined ? {} : { localAddress, family: isIP(localAddress) };
  const how = { port, sharesBuffer, lookup: lookUp, autoSelectFamilyAttemptTimeout, ...from };
  const connectTo = (to: string): Promise<Socket> =>
    fromLocalPort(local, (localPort) => connectSocket({ host: to, localPort, ...how }, signal));
  if (host !== "localhost") return connectTo(host);
  const [first, second] = LOCALHOST;
  try {
    return await connectTo(first);
  } catch (error) {
    if (signal.aborted) throw error;
    // The second address failed too; the first error is just as informative.
    return connectTo(second).catch(() => Promise.reject(error));
  }
}
