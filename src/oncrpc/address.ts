import { checkOptions, type OptionNames } from "../base/options.ts";
import { RpcAddressError } from "./errors.ts";

/** The network address of a server. */
export interface HostPort {
  /** A host name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  /** The TCP or UDP port number. */
  readonly port: number;
}

export const HOST_PORT_NAMES: OptionNames<HostPort> = { host: "value", port: "value" };

/**
 * Rejects options among the fields of an address, where they would have no effect. A running server that has a `host`
 * and a `port`, such as an `NfsServer`, can stand for its address.
 */
export function checkAddress(address: HostPort): void {
  if (!("close" in address)) checkOptions(address, HOST_PORT_NAMES);
}

export const PORT_MAX = 65535;

/**
 * Parses `host:port`, for example `localhost:9001`, `10.0.0.7:9001` or `[::1]:9001`.
 *
 * @param defaultPort  the port to use if the text has none; without it, a missing port is an error
 * @throws RpcAddressError `BAD_ADDRESS` if the text is not a valid address
 */
export function parseAddress(text: string, defaultPort?: number): HostPort {
  const scheme = /^\w+:\/\//.exec(text)?.[0];
  if (scheme !== undefined) throw bad(text, `write host:port, without ${scheme}`);
  const bracketed = /^\[([^\]]*)\](?::(.*))?$/.exec(text);
  if (bracketed !== null) return fromParts(text, bracketed[1]!, bracketed[2], defaultPort);
  if (text.includes("[") || text.includes("]")) throw bad(text, "brackets do not match");
  const colon = text.indexOf(":");
  if (colon !== text.lastIndexOf(":")) {
    throw bad(
      text,
      /\s/.test(text)
        ? "there is a space in it; write commas between addresses"
        : "write an IPv6 address in brackets, as in [::1]:9001",
    );
  }
  if (colon === -1) return fromParts(text, text, undefined, defaultPort);
  return fromParts(text, text.slice(0, colon), text.slice(colon + 1), defaultPort);
}

/**
 * Formats an address as `host:port`, with brackets around an IPv6 address. {@link parseAddress} accepts the
 * result.
 */
export function formatAddress(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The plain form of an IPv4 address, which a dual-stack socket shows as `::ffff:10.0.0.7`. */
export function plainIp(address: string): string {
  return address.startsWith("::ffff:") && address.includes(".") ? address.slice(7) : address;
}

function fromParts(
  text: string,
  host: string,
  portText: string | undefined,
  defaultPort: number | undefined,
): HostPort {
  if (host === "") throw bad(text, "the host is missing");
  if (/[\s/@]/.test(host)) throw bad(text, `"${host}" is not a host`);
  if (portText === undefined) {
    if (defaultPort !== undefined) return { host, port: defaultPort };
    if (/^[0-9]+$/.test(host)) throw bad(text, `the host is missing, as in localhost:${host}`);
    throw bad(text, "the port is missing, as in localhost:9001");
  }
  const port = /^[0-9]{1,5}$/.test(portText) ? Number(portText) : -1;
  if (port < 0 || port > PORT_MAX) {
    throw bad(text, `port "${portText}" is not a number between 0 and ${PORT_MAX}`);
  }
  return { host, port };
}

function bad(text: string, problem: string): RpcAddressError {
  return new RpcAddressError(`address "${text}": ${problem}`);
}
