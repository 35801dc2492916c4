import type { HostPort } from "../address.ts";
import { RpcClient, type RpcClientOptions } from "../client/client.ts";
import type { RpcCaller } from "../procedure.ts";
import { tcpTransport } from "../stream/tcp-stream.ts";
import { unixTransport } from "../stream/unix-stream.ts";
import { RpcUdpClient } from "../udp/udp-client.ts";
import { transportOf } from "./netid.ts";
import type { ServiceAddress } from "./universal-address.ts";

/** An RPC client, over any transport, that must be closed after use. */
export interface ServiceClient extends RpcCaller {
  close(): void;
}

/**
 * Creates a client for a netid and an address that are registered with rpcbind. A wildcard address, `0.0.0.0` or `::`,
 * is replaced by the loopback address.
 */
export function serviceClient(
  netid: string,
  address: ServiceAddress,
  options?: Pick<RpcClientOptions, "timeoutMs">,
): ServiceClient {
  if ("path" in address) return new RpcClient(unixTransport(address.path), options);
  const place = reachable(address);
  return transportOf(netid)?.protocol === "udp"
    ? new RpcUdpClient(place, options)
    : new RpcClient(tcpTransport(place), options);
}

function reachable({ host, port }: HostPort): HostPort {
  if (host === "0.0.0.0") return { host: "127.0.0.1", port };
  return { host: host === "::" ? "::1" : host, port };
}
