import { createServer, type ListenOptions, type Server, type Socket } from "node:net";
import type { OptionNames } from "../../base/options.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { formatAddress, HOST_PORT_NAMES, type HostPort, PORT_MAX } from "../address.ts";
import { type OnConnectionError, warn } from "../contain.ts";
import { RpcTransportError } from "../errors.ts";

/** How many clients may connect at the same moment, as they do after a failover. The system may allow fewer. */
const BACKLOG = 4_096;

/** Where to listen. */
export interface ListenAddress extends HostPort {
  /** When listening on `::`, accept IPv6 only. Default: false. */
  readonly ipv6Only?: boolean;
}

export const LISTEN_ADDRESS_NAMES: OptionNames<ListenAddress> = { ...HOST_PORT_NAMES, ipv6Only: "flag" };

/** A socket that accepts connections, or takes datagrams. */
export interface Listener<Address> {
  /** The bound address. If port 0 was requested, it has the port that the system assigned. */
  readonly address: Address;
  /** Stops listening. Existing connections stay open. */
  close(): void;
}

/**
 * Listens, and hands each connection to `accept`.
 *
 * @param name  the address as shown in error messages
 * @param onError  receives any exception from `accept`, which closes that connection
 * @throws RpcTransportError `LISTEN_FAILED`
 */
export function listenSocket(
  on: ListenOptions | { readonly fd: number },
  name: string,
  accept: (socket: Socket) => void,
  onError: OnConnectionError = warn,
): Promise<Server> {
  return new Promise((resolve, reject) => {
    // Allow half-open connections, because a client may shut down its side after its last call and still await the
    // reply.
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      try {
        accept(socket);
      } catch (error) {
        onError(error, `a client of ${name}`);
        socket.destroy();
      }
    });
    server.on("error", (error) => reject(listenFailed(name, error)));
    try {
      // Pass the backlog as a separate argument, because Node ignores the `backlog` option for a file descriptor.
      server.listen(on, BACKLOG, () => resolve(server));
    } catch (error) {
      reject(listenFailed(name, error));
    }
  });
}

/**
 * @param suffix  appended to the address in the message
 * @throws RpcTransportError `LISTEN_FAILED` when `port` is neither a valid port nor 0
 */
export function checkListenPort({ host, port }: HostPort, suffix: string = ""): void {
  if (Number.isInteger(port) && port >= 0 && port <= PORT_MAX) return;
  const problem = `port ${port} is not a whole number from 0 to ${PORT_MAX}`;
  throw listenProblem(`${formatAddress(host, port)}${suffix}`, problem);
}

export function listenProblem(name: string, problem: string): RpcTransportError {
  return new RpcTransportError("LISTEN_FAILED", `cannot listen on ${name}: ${problem}`, false);
}

/** Wraps an operating system error as `LISTEN_FAILED`. */
export function listenFailed(name: string, error: unknown): RpcTransportError {
  const message = `cannot listen on ${name}: ${describeSystemError(error)}`;
  return new RpcTransportError("LISTEN_FAILED", message, false, error);
}
