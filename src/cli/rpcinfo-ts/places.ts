import { lookup } from "node:dns/promises";
import { describeSystemError } from "../../base/system-error.ts";
import {
  type BoundProgram,
  parseUniversalAddress,
  RpcAddressError,
  type RpcbindClient,
  type ServiceAddress,
} from "../../oncrpc/index.ts";
import { transportOf } from "../../oncrpc/rpcbind/netid.ts";
import { RpcinfoFailure } from "./failure.ts";
import type { RpcbindPlace } from "./request.ts";

/** Returns the address of a host's rpcbind on a transport. `host` is ignored for a Unix-domain socket. */
export async function rpcbindAt(netid: string, host: string, place: RpcbindPlace): Promise<ServiceAddress> {
  if (transportOf(netid)?.family === "loopback") return { path: place.socketPath };
  return hostAddress(netid, host, place.port);
}

/** Resolves a host to its first IP address in the transport's address family, and adds the port. */
export async function hostAddress(netid: string, host: string, port: number): Promise<ServiceAddress> {
  return { host: await lookUp(host, transportOf(netid)?.family === "inet6" ? 6 : 4), port };
}

/** Looks up a program in the rpcbind at `address`. Returns undefined if the program is not registered. */
export async function findProgram(
  rpcbind: RpcbindClient,
  program: BoundProgram,
  address: ServiceAddress,
): Promise<ServiceAddress | undefined> {
  const found = await rpcbind.getAddr(program);
  if (found === undefined) return undefined;
  const service = parseUniversalAddress(found);
  // Use rpcbind's own host, because the host in its reply may not be reachable from here.
  return "port" in service && "host" in address ? { host: address.host, port: service.port } : service;
}

/** Parses the universal address of `-a`, and checks that it suits the transport. */
export function universalAddressOf(text: string, netid: string): ServiceAddress {
  try {
    const address = parseUniversalAddress(text);
    if ("path" in address === (transportOf(netid)?.family === "loopback")) return address;
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    throw new RpcinfoFailure(error.message);
  }
  throw new RpcinfoFailure(`universal address "${text}" is not valid for transport ${netid}`);
}

/** Returns the IPv4 netid if the host has an IPv4 address, and otherwise the IPv6 netid. */
export async function transportTo(host: string, [ipv4, ipv6]: readonly [string, string]): Promise<string> {
  try {
    const addresses = await lookup(host, { all: true });
    return addresses.some(({ family }) => family === 4) ? ipv4 : ipv6;
  } catch (error) {
    throw notFound(host, "address", error);
  }
}

async function lookUp(host: string, family: 4 | 6): Promise<string> {
  try {
    return (await lookup(host, { family })).address;
  } catch (error) {
    throw notFound(host, `IPv${family} address`, error);
  }
}

function notFound(host: string, what: string, error: unknown): RpcinfoFailure {
  return new RpcinfoFailure(`no ${what} of host "${host}" is found: ${describeSystemError(error)}`);
}
