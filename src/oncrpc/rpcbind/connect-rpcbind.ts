import { isLoopbackHost } from "../../base/loopback-host.ts";
import { checkOptions, type OptionNames, pickOptions } from "../../base/options.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { RpcClient, type RpcClientOptions } from "../client/client.ts";
import { RPC_CLIENT_NAMES } from "../client/client-options.ts";
import { RpcTransportError } from "../errors.ts";
import { RPCB_PORT } from "../gen/rpcbind.ts";
import type { ByteStream, ClientTransport } from "../stream/byte-stream.ts";
import { tcpTransport } from "../stream/tcp-stream.ts";
import { unixTransport } from "../stream/unix-stream.ts";
import { RPCBIND_CLIENT_NAMES, RpcbindClient, type RpcbindClientOptions } from "./rpcbind-client.ts";
import type { ServiceAddress } from "./universal-address.ts";
import { RPCBIND_SOCKET } from "./well-known.ts";

/**
 * The address of an rpcbind. On the local machine, the socket is tried first and then the port. If only one of
 * the two differs from its default, only that one is used, because the default leads to another rpcbind.
 */
export interface RpcbindAddress {
  /** The host name or IP address. Default: the local machine. */
  readonly host?: string | undefined;
  /** The TCP port. Default: 111. */
  readonly port?: number | undefined;
  /** The Unix-domain socket on the local machine. Default: `/run/rpcbind.sock`. */
  readonly socketPath?: string | undefined;
}

export const RPCBIND_ADDRESS_NAMES: OptionNames<RpcbindAddress> = {
  host: "value",
  port: "value",
  socketPath: "value",
};

/** An {@link RpcbindClient} with a connection of its own. */
export class RpcbindConnection extends RpcbindClient {
  private readonly rpc: RpcClient;

  constructor(rpc: RpcClient, options?: RpcbindClientOptions) {
    super(rpc, options);
    this.rpc = rpc;
  }

  /** A description of the rpcbind's address, for messages. */
  get target(): string {
    return this.rpc.target;
  }

  close(): Promise<void> {
    return this.rpc.close();
  }

  /** Calls `close()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * Connects to an rpcbind. For the local machine, it prefers the Unix-domain socket, over which rpcbind can
 * identify the caller; see {@link RpcbindAddress}. For other hosts, it uses TCP.
 *
 * @throws RpcTransportError with the addresses that were tried and the reason for each failure
 */
export async function connectRpcbind(
  address: RpcbindAddress = {},
  options: RpcClientOptions & RpcbindClientOptions = {},
): Promise<RpcbindConnection> {
  checkOptions(options, { ...RPC_CLIENT_NAMES, ...RPCBIND_CLIENT_NAMES });
  const rpc = new RpcClient(rpcbindTransport(address), pickOptions(options, RPC_CLIENT_NAMES));
  try {
    await rpc.connect();
  } catch (error) {
    rpc.close();
    throw error;
  }
  return new RpcbindConnection(rpc, pickOptions(options, RPCBIND_CLIENT_NAMES));
}

/** Returns the transport that {@link connectRpcbind} uses. */
export function rpcbindTransport(address: RpcbindAddress = {}): ClientTransport {
  checkOptions(address, RPCBIND_ADDRESS_NAMES);
  const [first, second] = rpcbindEndpoints(address).map((endpoint) =>
    "path" in endpoint ? unixTransport(endpoint.path) : tcpTransport(endpoint),
  );
  if (second === undefined) return first!;
  return {
    target: second.target,
    connect: (signal) => connectEither(first!, second, signal),
  };
}

/** Returns the one or two places at which to try an rpcbind, in order. */
export function rpcbindEndpoints(address: RpcbindAddress): ServiceAddress[] {
  const { host = "localhost", port = RPCB_PORT, socketPath = RPCBIND_SOCKET } = address;
  const overTcp = { host, port };
  if (!isLoopbackHost(host)) return [overTcp];
  const overUnix = { path: socketPath };
  const hasOwnPort = port !== RPCB_PORT;
  const hasOwnSocket = socketPath !== RPCBIND_SOCKET;
  if (hasOwnPort && !hasOwnSocket) return [overTcp];
  if (hasOwnSocket && !hasOwnPort) return [overUnix];
  return [overUnix, overTcp];
}

async function connectEither(
  first: ClientTransport,
  second: ClientTransport,
  signal: AbortSignal,
): Promise<ByteStream> {
  try {
    return await first.connect(signal);
  } catch (firstError) {
    if (signal.aborted) throw firstError;
    return second.connect(signal).catch((secondError: unknown) => {
      if (signal.aborted) throw secondError;
      const problems = [
        `${first.target}: ${describeSystemError(firstError)}`,
        `${second.target}: ${describeSystemError(secondError)}`,
      ];
      throw new RpcTransportError(
        "CONNECT_FAILED",
        `no rpcbind on this machine: ${problems.join("; ")}`,
        false,
        secondError,
      );
    });
  }
}
