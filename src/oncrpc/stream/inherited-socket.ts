import type { OptionNames } from "../../base/options.ts";
import type { HostPort } from "../address.ts";
import type { OnConnectionError } from "../contain.ts";
import type { ByteStream } from "./byte-stream.ts";
import { type Listener, listenProblem, listenSocket } from "./listener.ts";
import { type TcpOptions, tcpStream } from "./tcp-stream.ts";
import { unixStream } from "./unix-stream.ts";

/** A bound socket that the process has inherited, for example from systemd or inetd. The server closes it. */
export interface InheritedSocket {
  /** The file descriptor. systemd passes its first socket as 3, and inetd passes its socket as 0. */
  readonly fd: number;
  /** For `listenUdp` only: whether it is an IPv6 socket, which Node must know in advance. Default: false. */
  readonly ipv6?: boolean;
}

export const INHERITED_SOCKET_NAMES: OptionNames<InheritedSocket> = { fd: "value", ipv6: "flag" };

export function isInherited(address: object): address is InheritedSocket {
  return "fd" in address && address.fd !== undefined;
}

/**
 * Returns the name of an inherited socket for messages.
 * @throws RpcTransportError `LISTEN_FAILED` if `fd` is not a valid number
 */
export function inheritedName({ fd }: InheritedSocket): string {
  const name = `file descriptor ${fd}`;
  if (!Number.isInteger(fd) || fd < 0 || fd >= 2 ** 31)
    throw listenProblem(name, "fd must be a non-negative 32-bit integer");
  return name;
}

/** @throws RpcTransportError `LISTEN_FAILED` */
export async function listenInheritedTcp(
  inherited: InheritedSocket,
  accept: (stream: ByteStream) => void,
  onError: OnConnectionError,
  options: TcpOptions,
): Promise<Listener<HostPort>> {
  const name = inheritedName(inherited);
  const server = await listenSocket(
    { fd: inherited.fd },
    name,
    (socket) => accept(tcpStream(socket, options)),
    onError,
  );
  const bound = server.address();
  if (bound === null || typeof bound !== "object") {
    server.close();
    throw listenProblem(name, "it is a Unix-domain socket; use listenUnix");
  }
  return { address: { host: bound.address, port: bound.port }, close: () => server.close() };
}

/** @throws RpcTransportError `LISTEN_FAILED` */
export async function listenInheritedUnix(
  inherited: InheritedSocket,
  accept: (stream: ByteStream) => void,
  onError: OnConnectionError,
): Promise<Listener<string>> {
  const name = inheritedName(inherited);
  const server = await listenSocket(
    { fd: inherited.fd },
    name,
    (socket) => accept(unixStream(socket, name)),
    onError,
  );
  const bound = server.address();
  if (bound !== null && typeof bound === "object") {
    server.close();
    throw listenProblem(name, "it is a TCP socket; use listen");
  }
  return { address: name, close: () => server.close() };
}
