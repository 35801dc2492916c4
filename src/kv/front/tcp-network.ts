import type { OnConnectionError } from "../../oncrpc/contain.ts";
import {
  type ClientTransport,
  parseAddress,
  RpcAddressError,
  RpcClient,
  tcpTransport,
} from "../../oncrpc/index.ts";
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
      return new RpcClient(transportTo(address, certificates), {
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

/** An earlier release may have stored a malformed address. Such a member is unreachable, and can be updated or removed. */
function transportTo(address: string, certificates: ServerCertificates | undefined): ClientTransport {
  try {
    const server = parseAddress(address);
    return certificates?.transport(server) ?? tcpTransport(server);
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    return { target: address, connect: () => Promise.reject(error) };
  }
}
