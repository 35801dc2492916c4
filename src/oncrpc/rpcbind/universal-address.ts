import { isIPv4, isIPv6 } from "node:net";
import type { HostPort } from "../address.ts";
import { RpcAddressError } from "../errors.ts";

/** The address of a Unix-domain socket. */
export interface LocalPath {
  readonly path: string;
}

/** A parsed universal address. The host is an IPv4 or IPv6 address without brackets. */
export type ServiceAddress = HostPort | LocalPath;

const PORT_MAX = 65535;
const BYTE = /^(?:0|[1-9][0-9]{0,2})$/;

/**
 * Formats a universal address (RFC 5665 §5.2.3). It consists of the IP address and the high and low bytes of
 * the port, as in `127.0.0.1.35.41` or `::1.35.41`. For a Unix-domain socket it is the path, as on Linux.
 *
 * @throws RpcAddressError if the host is a name, the port is invalid, or the path is not absolute
 */
export function toUniversalAddress(address: ServiceAddress): string {
  if ("path" in address) {
    if (address.path.startsWith("/")) return address.path;
    throw new RpcAddressError(`path "${address.path}": a universal address requires an absolute path`);
  }
  const { host, port } = address;
  if (!isIPv4(host) && !isIPv6(host)) {
    throw new RpcAddressError(`host "${host}": a universal address requires an IPv4 or IPv6 address`);
  }
  if (!Number.isInteger(port) || port < 0 || port > PORT_MAX) {
    throw new RpcAddressError(`port ${port} is not a number between 0 and ${PORT_MAX}`);
  }
  return `${host}.${port >> 8}.${port & 0xff}`;
}

/**
 * Parses a universal address. It accepts every IPv6 notation that RFC 5665 §5.2.3.4 allows.
 * @throws RpcAddressError `BAD_ADDRESS` if the text is not a universal address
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
