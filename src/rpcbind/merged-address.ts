import { BlockList, isIPv6 } from "node:net";
import { parseUniversalAddress, RpcAddressError, toUniversalAddress } from "../oncrpc/index.ts";

/** An address of this machine, as `os.networkInterfaces` tells it. */
export interface InterfaceAddress {
  readonly address: string;
  readonly family: string;
  readonly internal: boolean;
  /** The network that it is in, for example `10.0.0.7/8`; null where it is none. */
  readonly cidr: string | null;
}

/** The client that is looking up a program. */
export interface Asker {
  /** Its address; undefined: it asks over a Unix-domain socket. */
  readonly host: string | undefined;
  /** The universal address at which it reached rpcbind, if it says so; empty: it does not. */
  readonly hint: string;
}

/**
 * The address at which a program can be reached by the one that asks (RFC 1833 §2.2.1).
 *
 * A program that is served on all addresses of the machine has registered none that could be called. It gets
 * the one by which the asker says that it reached rpcbind, or one in the asker's network, or else any.
 *
 * @returns undefined: not from there, since it is served on the loopback address alone
 */
export function mergedAddress(
  registered: string,
  asker: Asker,
  interfaces: readonly InterfaceAddress[],
): string | undefined {
  const service = parseUniversalAddress(registered);
  if ("path" in service || asker.host === undefined) return registered;
  const { host, port } = service;
  if (!isAny(host)) return isLoopback(host) && !isLoopback(asker.host) ? undefined : registered;
  const family = isIPv6(host) ? "IPv6" : "IPv4";
  const candidates = interfaces.filter((one) => one.family === family);
  const best =
    candidates.find((one) => one.address === hostOf(asker.hint)) ??
    candidates.find((one) => isNeighbour(one, asker.host!)) ??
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

/** A link-local address names its interface after a percent sign. */
function withoutZone(host: string): string {
  return host.split("%")[0]!;
}
