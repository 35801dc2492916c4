import type { OnConnectionError } from "../../oncrpc/contain.ts";
import { type ClientTransport, parseAddress, RpcAddressError, tcpTransport } from "../../oncrpc/index.ts";
import { PEER_BACKOFF } from "../platform/liveness/policy.ts";
import { RpcLinks } from "../platform/liveness/rpc-links.ts";
import type { Network } from "../platform/ports.ts";
import type { ServerCertificates } from "./server-certificates.ts";

/** Creates the network for calling other servers over TCP, with TLS if there are certificates. */
export function tcpNetwork(
  certificates: ServerCertificates | undefined,
  onConnectionError: OnConnectionError,
): Network {
  const links = new RpcLinks({ backoff: PEER_BACKOFF, onConnectionError });
  return { link: (address, events) => links.link(address, transportTo(address, certificates), events) };
}

/**
 * Returns the transport for a member's address. An earlier release may have stored a malformed address. Such a member
 * is unreachable, and can be updated or removed.
 */
function transportTo(address: string, certificates: ServerCertificates | undefined): ClientTransport {
  try {
    const server = parseAddress(address);
    return certificates?.transport(server) ?? tcpTransport(server);
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    return { target: address, connect: () => Promise.reject(error) };
  }
}
