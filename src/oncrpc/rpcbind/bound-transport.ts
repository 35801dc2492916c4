import { isIPv6 } from "node:net";
import { checkOptions, type OptionNames, pickOptions } from "../../base/options.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { type HostPort, parseAddress } from "../address.ts";
import { RpcClient } from "../client/client.ts";
import { RpcBindingError, RpcTransportError } from "../errors.ts";
import { RPCB_PORT } from "../gen/rpcbind.ts";
import type { ByteStream, ClientTransport } from "../stream/byte-stream.ts";
import { streamTransport } from "../stream/duplex-stream.ts";
import type { LocalEnd } from "../stream/local-end.ts";
import { TCP_TRANSPORT_NAMES, type TcpOptions, tcpTransport } from "../stream/tcp-stream.ts";
import { unixTransport } from "../stream/unix-stream.ts";
import { TLS_OPTION_NAMES, type TlsOptions, tlsTransports } from "../tls/tls-transport.ts";
import { hostAddresses } from "../udp/udp-target.ts";
import { AS_DEVICES_ANSWER, findAddress, PORT_REPLY_BYTES } from "./find-port.ts";
import { parseUniversalAddress, type ServiceAddress } from "./universal-address.ts";
import { RPCBIND_SOCKET } from "./well-known.ts";

/** A program to look up with rpcbind. */
export interface BoundTarget extends LocalEnd, TcpOptions {
  readonly prog: number;
  readonly vers: number;
  /**
   * The machine that serves the program. Default: the local machine, over Unix-domain sockets, or over TCP if
   * only `rpcbindPort` identifies the rpcbind.
   */
  readonly host?: string;
  /** The TCP port of the host's rpcbind. Default: 111. */
  readonly rpcbindPort?: number;
  /** The Unix-domain socket of the local rpcbind. Default: `/run/rpcbind.sock`. */
  readonly rpcbindSocket?: string;
  /** Calls the program over TLS, with the options of `tlsTransport`. Its certificate must be for `host`, or for localhost. */
  readonly tls?: TlsOptions | undefined;
}

const BOUND_TARGET_NAMES: OptionNames<BoundTarget> = {
  prog: "value",
  vers: "value",
  host: "value",
  rpcbindPort: "value",
  rpcbindSocket: "value",
  tls: TLS_OPTION_NAMES,
  ...TCP_TRANSPORT_NAMES,
};

/**
 * Returns a transport that looks up a program's port with rpcbind. It repeats the lookup for each connection,
 * so it finds a server that has restarted on another port. It connects to the IP address at which rpcbind
 * replied.
 *
 * If the program is not registered, calls fail with an `RpcTransportError` whose cause is an
 * `RpcBindingError`.
 */
export function boundTransport(target: BoundTarget): ClientTransport {
  checkOptions(target, BOUND_TARGET_NAMES);
  const { rpcbindPort = RPCB_PORT, rpcbindSocket = RPCBIND_SOCKET } = target;
  const isNamedByPort = rpcbindPort !== RPCB_PORT && rpcbindSocket === RPCBIND_SOCKET;
  const host = target.host ?? (isNamedByPort || target.tls ? "localhost" : undefined);
  if (host === undefined)
    return { target: nameOf(target), connect: (signal) => connectLocally(target, signal) };
  const { prog, vers, tls } = target;
  const tcp = pickOptions(target, TCP_TRANSPORT_NAMES);
  const transportTo = tls
    ? tlsTransports({
        ...tcp,
        ...pickOptions(tls, TLS_OPTION_NAMES),
        prog,
        vers,
        servername: tls.servername ?? host,
      })
    : (server: HostPort) => tcpTransport(server, tcp);
  return {
    target: nameOf(target),
    connect: (signal) =>
      connectInEitherFamily({ ...pickOptions(target, BOUND_TARGET_NAMES), transportTo }, host, signal),
  };
}

interface TcpTarget extends BoundTarget {
  transportTo(server: HostPort): ClientTransport;
}

/**
 * Connects to a program over IPv4 or IPv6. rpcbind reports only registrations for the address family of the request, so
 * the lookup is repeated in the other family if the program is not found, or if its port cannot be reached. A server
 * that was killed leaves its registrations behind, and its successor may replace only those of one family.
 */
async function connectInEitherFamily(
  target: TcpTarget,
  host: string,
  signal: AbortSignal,
): Promise<ByteStream> {
  const asked: string[] = [];
  try {
    return await connectOverTcp(target, host, signal, asked);
  } catch (error) {
    // If rpcbind itself was not reached, all of the host's addresses have already been tried.
    if (asked.length === 0 || signal.aborted) throw error;
    const other = (await hostAddresses(host).catch(() => [])).find(
      (one) => isIPv6(one) !== isIPv6(asked[0]!),
    );
    if (other === undefined) throw error;
    return connectOverTcp(target, other, signal, asked).catch(() => Promise.reject(error));
  }
}

/**
 * Looks up a program's TCP port with the rpcbind on `host`, and connects to that port.
 * @param asked  collects the IP address at which rpcbind was reached
 */
async function connectOverTcp(
  target: TcpTarget,
  host: string,
  signal: AbortSignal,
  asked: string[],
): Promise<ByteStream> {
  const place = tcpTransport(
    { host, port: target.rpcbindPort ?? RPCB_PORT },
    { localAddress: target.localAddress },
  );
  const rpcbind = await connect(place, `the rpcbind at ${place.target}`, target, signal);
  const { host: address } = parseAddress(rpcbind.peer);
  asked.push(address);
  const found = await ask(rpcbind, target, isIPv6(address) ? "tcp6" : "tcp", signal);
  if (!("port" in found)) throw notRegisteredError(target, rpcbind.peer);
  const service = target.transportTo({ host: address, port: found.port });
  return connect(service, `at ${service.target}, the port registered with rpcbind`, target, signal);
}

async function connectLocally(target: BoundTarget, signal: AbortSignal): Promise<ByteStream> {
  const place = unixTransport(target.rpcbindSocket ?? RPCBIND_SOCKET);
  const rpcbind = await connect(place, `the rpcbind at ${place.target}`, target, signal);
  const found = await ask(rpcbind, target, "local", signal);
  if (!("path" in found)) throw notRegisteredError(target, rpcbind.peer);
  return connect(
    unixTransport(found.path),
    `at ${found.path}, the address registered with rpcbind`,
    target,
    signal,
  );
}

/** @param where  describes the endpoint (rpcbind or the program itself) in the error message */
async function connect(
  transport: ClientTransport,
  where: string,
  target: BoundTarget,
  signal: AbortSignal,
): Promise<ByteStream> {
  try {
    return await transport.connect(signal);
  } catch (error) {
    if (error instanceof RpcTransportError) throw error;
    const message = `cannot connect to ${nameOf(target)}: ${where}: ${describeSystemError(error)}`;
    throw new RpcTransportError("CONNECT_FAILED", message, false, error);
  }
}

/** Looks up the target's address with the rpcbind at the other end of `stream`, and then closes the stream. */
async function ask(
  stream: ByteStream,
  target: BoundTarget,
  netid: string,
  signal: AbortSignal,
): Promise<ServiceAddress> {
  const rpc = new RpcClient(streamTransport(stream), {
    xdr: AS_DEVICES_ANSWER,
    lastFragmentAfterBytes: PORT_REPLY_BYTES,
  });
  try {
    const { prog, vers } = target;
    const address = await findAddress(rpc, { prog, vers, netid }, signal);
    if (address === undefined) throw notRegisteredError(target, stream.peer);
    return parseUniversalAddress(address);
  } finally {
    rpc.close();
  }
}

function nameOf({ prog, vers, host }: BoundTarget): string {
  return `program ${prog} version ${vers} on ${host ?? "this machine"}`;
}

function notRegisteredError({ prog, vers }: BoundTarget, rpcbind: string): RpcTransportError {
  const message = `program ${prog} version ${vers} is not registered with the rpcbind at ${rpcbind}`;
  const cause = new RpcBindingError("NOT_REGISTERED", message);
  return new RpcTransportError("CONNECT_FAILED", message, false, cause);
}
