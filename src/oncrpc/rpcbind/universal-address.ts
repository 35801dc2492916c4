import { isIPv4, isIPv6 } from "node:net";
import type { HostPort } from "../address.ts";
import { RpcAddressError } from "../errors.ts";

/** Where a program is served on this machine alone: a Unix-domain socket. */
export interface LocalPath {
  readonly path: string;
}

/** What a universal address says; the host is an IPv4 or IPv6 address, without brackets. */
export type ServiceAddress = HostPort | LocalPath;

const PORT_MAX = 65535;
const BYTE = /^(?:0|[1-9][0-9]{0,2})$/;

/**
 * The universal address of a service (RFC 5665 §5.2.3): for a port the address, the port's high byte and its
 * low byte, with dots between them, as in `127.0.0.1.35.41` or `::1.35.41`; for a Unix-domain socket its
 * path, as rpcbind on Linux has it.
 *
 * @throws RpcAddressError when the host is a name, the port is invalid, or the path is not absolute
 */
export function toUniversalAddress(address: ServiceAddress): string {
  if ("path" in address) {
    if (address.path.startsWith("/")) return address.path;
    throw new RpcAddressError(`path "${address.path}": a universal address takes an absolute one`);
  }
  const { host, port } = address;
  if (!isIPv4(host) && !isIPv6(host)) {
    throw new RpcAddressError(`host "${host}": a universal address takes an IPv4 or IPv6 address`);
  }
  if (!Number.isInteger(port) || port < 0 || port > PORT_MAX) {
    throw new RpcAddressError(`port ${port} is not a number between 0 and ${PORT_MAX}`);
  }
  return `${host}.${port >> 8}.${port & 0xff}`;
}

/**
 * What {@link toUniversalAddress} writes, in every form of IPv6 address that RFC 5665 §5.2.3.4 allows.
 * @throws RpcAddressError `BAD_ADDRESS`
 */
export function parseUniversalAddress(text: string): ServiceAddress {
  if (text.startsWith("/")) return { path: text };
  const parts = text.split(".");
  const [high, low] = parts.slice(-2).map(byteOf);
  const host = parts.slice(0, -2).join(".");
  if (high === undefined || low === undefined || (!isIPv4(host) && !isIPv6(host))) {
    throw new RpcAddressError(
      `universal address "${text}": it must be an address and the two bytes of a port, as in 127.0.0.1.0.111, or an absolute path`,
    );
  }
  return { host, port: (high << 8) | low };
}

function byteOf(text: string): number | undefined {
  const value = BYTE.test(text) ? Number(text) : Number.NaN;
  return value <= 0xff ? value : undefined;
}
