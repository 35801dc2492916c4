import { formatAddress, parseAddress, RpcAddressError } from "../../../oncrpc/index.ts";

/** The maximum length of a host name in bytes (RFC 1035 §2.3.4). */
const HOST_BYTES_MAX = 255;
/** A host name or an IPv4 address. Container platforms use underscores, and resolvers accept international names. */
const HOST_NAME = /^[\p{L}\p{M}\p{N}._-]+$/u;

/**
 * Returns a server's address in the form in which it is stored and compared: `host:port`. Parsing the result always
 * gives the same host and port again.
 *
 * @throws RpcAddressError if no server can be reached at such an address
 */
export function memberAddress(text: string): string {
  const { host, port } = parseAddress(text);
  const hostBytes = Buffer.byteLength(host);
  if (hostBytes > HOST_BYTES_MAX)
    throw new RpcAddressError(`a host name can have at most ${HOST_BYTES_MAX} bytes; got ${hostBytes}`);
  if (!HOST_NAME.test(host) && !isIPv6(host))
    throw new RpcAddressError(
      `address ${JSON.stringify(text)}: ${JSON.stringify(host)} is not a host name or an IP address; write host:port, as in db1:9001 or [::1]:9001`,
    );
  if (port === 0) throw new RpcAddressError(`address "${text}": port 0 cannot be reached`);
  return formatAddress(host, port);
}

/** Whether two results of `memberAddress` name one endpoint, as far as that is known without a DNS lookup. */
export function isSameEndpoint(first: string, second: string): boolean {
  const normalized = (address: string): string =>
    address
      .toLowerCase()
      .replace(/^localhost:/, "127.0.0.1:")
      .replace(/(?<=^\[)[^%\]]+/, (host) =>
        isIPv6(host) ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host,
      );
  return normalized(first) === normalized(second);
}

/**
 * Whether `host` is an IPv6 address. It uses the URL parser, after removing a zone such as `%eth0`, which URLs forbid.
 */
function isIPv6(host: string): boolean {
  const address = host.replace(/%[\w.-]+$/, "");
  return /^[\da-f:.]+$/i.test(address) && URL.canParse(`http://[${address}]`);
}
