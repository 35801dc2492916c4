import type { OnConnectionError } from "../../oncrpc/contain.ts";
import { parseAddress, RpcClient, tcpTransport } from "../../oncrpc/index.ts";
import type { Network } from "../ports.ts";
import type { ServerCertificates } from "./server-certificates.ts";

/**
 * Making a connection on a local network takes far less; over the longest distances TCP takes about a quarter
 * of it, and TLS the rest.
 */
const CONNECT_TIMEOUT_MS = 1_000;
const SECURE_CONNECT_TIMEOUT_MS = 3_000;
/** How much longer than the time-out of a request a call between servers that serves it may take. */
const ANSWER_SLACK_MS = 1_000;

/** The other servers, over TCP. */
export function tcpNetwork(
  requestTimeoutMs: number,
  certificates: ServerCertificates | undefined,
  onConnectionError: OnConnectionError,
): Network {
  return {
    link(address, events) {
      const server = parseAddress(address);
      return new RpcClient(certificates?.transport(server) ?? tcpTransport(server), {
        connectTimeoutMs: certificates ? SECURE_CONNECT_TIMEOUT_MS : CONNECT_TIMEOUT_MS,
        // After a partition, TCP may take a quarter of an hour to send lost data again. A new connection is
        // quicker.
        silenceTimeoutMs: requestTimeoutMs + ANSWER_SLACK_MS,
        // A server that comes back should hear from its leader at once.
        backoff: { minMs: 20, maxMs: 200 },
        onConnect: () => events.onConnect(),
        onDisconnect: () => events.onDisconnect(),
        onConnectionError,
      });
    },
  };
}
