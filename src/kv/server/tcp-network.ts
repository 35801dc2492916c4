import { type ClientTransport, type HostPort, parseAddress, RpcClient } from "../../oncrpc/index.ts";
import type { Network } from "../ports.ts";
import type { PortOptions } from "./client-port.ts";
import { connectionErrorsTo } from "./connection-errors.ts";

/**
 * Making a connection on a local network takes far less; over the longest distances TCP takes about a quarter
 * of it, and TLS the rest.
 */
const CONNECT_TIMEOUT_MS = 1_000;
const SECURE_CONNECT_TIMEOUT_MS = 3_000;
/** How much longer than the time-out of a request a call between servers that serves it may take. */
const ANSWER_SLACK_MS = 1_000;

/**
 * The other servers, over TCP.
 * @param isSecure  a connection takes several more turns
 */
export function tcpNetwork(
  { requestTimeoutMs, onEvent }: Pick<PortOptions, "requestTimeoutMs" | "onEvent">,
  transport: (server: HostPort) => ClientTransport,
  isSecure: boolean,
): Network {
  return {
    link(address, events) {
      return new RpcClient(transport(parseAddress(address)), {
        connectTimeoutMs: isSecure ? SECURE_CONNECT_TIMEOUT_MS : CONNECT_TIMEOUT_MS,
        // After a partition, TCP may take a quarter of an hour to send lost data again. A new connection is
        // quicker.
        silenceTimeoutMs: requestTimeoutMs + ANSWER_SLACK_MS,
        // A server that comes back should hear from its leader at once.
        backoff: { minMs: 20, maxMs: 200 },
        onConnect: () => events.onConnect(),
        onDisconnect: () => events.onDisconnect(),
        onConnectionError: connectionErrorsTo(onEvent),
      });
    },
  };
}
