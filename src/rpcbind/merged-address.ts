import { BlockList, isIPv6 } from "node:net";
import { parseUniversalAddress, RpcAddressError, toUniversalAddress } from "../oncrpc/index.ts";

/** An address of this machine, as `os.networkInterfaces` returns it. */
export interface InterfaceAddress {
  readonly address: string;
  readonly family: string;
  readonly internal: boolean;
  /** The address with its network prefix, such as `10.0.0.7/8`, or null if the netmask is invalid. */
  readonly cidr: string | null;
}

/** The client that is looking up a program. */
export interface LookupClient {
  /** The client's IP address, or undefined over a Unix-domain socket. */
  readonly host: string | undefined;
  /** The universal address at which the client reached rpcbind, or an empty string if the call omits it. */
  readonly hint: string;
}

/**
 * Returns the address at which a client can reach a registered program (RFC 1833 §2.2.1).
 *
 * A client cannot call a wildcard address. It is replaced with the address at which the client reached rpcbind, or else
 * with an address in the client's network, or else with any address of this machine.
 * @returns undefined if the client is remote and the program listens only on loopback
 */
export function mergedAddress(
  registered: string,
  client: LookupClient,
  interfaces: readonly InterfaceAddress[],
): string | undefined {
  const service = parseUniversalAddress(registered);
  if ("path" in service || client.host === undefined) return registered;
  const { host, port } = service;
  if (!isAny(host)) return isLoopback(host) && !isLoopback(client.host) ? undefined : registered;
  const family = isIPv6(host) ? "IPv6" : "IPv4";
  const candidates = interfaces.filter((one) => one.family === family);
  const best =
    candidates.find((one) => one.address === hostOf(client.hint)) ??
    candidates.find((one) => isNeighbour(one, client.host!)) ??
    candidates.find((one) => !one.internal) ??
    candidates[0];
  return best === undefined ? registered : toUniversalAddress({ host: best.address, port });
}

export function isLoopback(host: string): boolean {
  return host === "::1" || /^127\.\d+\.\d+\.\d+$/.test(host);
}

function isAny(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

function hostOf(hint: string): string | undefined {
  if (hint === "") return undefined;
  try {
    const service = parseUniversalAddress(hint);
    return "host" in service ? service.host : undefined;
  } catch (error) {
    if (error instanceof RpcAddressError) return undefined;
    throw error;
  }
}

function isNeighbour({ cidr, family }: InterfaceAddress, host: string): boolean {
  if (cidr === null || isIPv6(host) !== (family === "IPv6")) return false;
  const [network, prefix] = cidr.split("/");
  const list = new BlockList();
  const type = family === "IPv6" ? "ipv6" : "ipv4";
  list.addSubnet(network!, Number(prefix), type);
  return list.check(withoutZone(host), type);
}

/** Removes the zone, such as `%eth0`, from a link-local address. */
function withoutZone(host: string): string {
  return host.split("%")[0]!;
}
