import { isIPv6 } from "node:net";
import { RPCB_TPI_CLTS, RPCB_TPI_COTS_ORD } from "../gen/rpcbind.ts";
import type { ServiceAddress } from "./universal-address.ts";

/** A transport that rpcbind knows, under the names that RFC 5665 §5.1 and `/etc/netconfig` give it. */
export interface Transport {
  readonly netid: string;
  /** Whether the transport is connectionless or connection-oriented, as an `RPCB_TPI_…` constant. */
  readonly semantics: number;
  /** The protocol family: `inet`, `inet6` or `loopback`. */
  readonly family: string;
  /** The protocol: `tcp`, `udp`, or `-` for a Unix-domain socket. */
  readonly protocol: string;
}

const TRANSPORTS: readonly Transport[] = [
  { netid: "tcp", semantics: RPCB_TPI_COTS_ORD, family: "inet", protocol: "tcp" },
  { netid: "udp", semantics: RPCB_TPI_CLTS, family: "inet", protocol: "udp" },
  { netid: "tcp6", semantics: RPCB_TPI_COTS_ORD, family: "inet6", protocol: "tcp" },
  { netid: "udp6", semantics: RPCB_TPI_CLTS, family: "inet6", protocol: "udp" },
  { netid: "local", semantics: RPCB_TPI_COTS_ORD, family: "loopback", protocol: "-" },
];

const BY_NETID: ReadonlyMap<string, Transport> = new Map(TRANSPORTS.map((one) => [one.netid, one]));

/** Returns the transport for a netid, or undefined if the netid is not supported. */
export function transportOf(netid: string): Transport | undefined {
  return BY_NETID.get(netid);
}

/**
 * Explains why clients of the transport `netid` could not connect to an address. Returns undefined if they
 * can, or if the netid is unknown.
 */
export function addressMismatch(netid: string, at: ServiceAddress): string | undefined {
  const transport = transportOf(netid);
  if (transport === undefined) return undefined;
  if ("path" in at)
    return netid === "local" ? undefined : `${at.path} is a Unix-domain socket; use the netid "local"`;
  if (at.port === 0) return "the port is 0; use the address that listen() returned";

  const protocol = transport.protocol === "udp" ? "udp" : "tcp";
  if (!isIPv6(at.host))
    return netid === protocol ? undefined : `${at.host} is an IPv4 address; use the netid "${protocol}"`;
  if (transport.family === "inet6") return undefined;
  return `${at.host} is an IPv6 address; use the netid "${protocol}6"`;
}

/** Returns the address to register for a netid. IPv4 clients reach a dual-stack listener on `::` as 0.0.0.0. */
export function addressFor(netid: string, at: ServiceAddress): ServiceAddress {
  const isDualStack = "host" in at && at.host === "::" && transportOf(netid)?.family === "inet";
  return isDualStack ? { host: "0.0.0.0", port: at.port } : at;
}
