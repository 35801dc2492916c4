import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { formatAddress, type HostPort } from "../address.ts";
import type { LocalEnd } from "../stream/local-end.ts";
import { LOCALHOST } from "../stream/localhost.ts";

/** Options for the source address of a UDP client, and for the replies that it accepts. */
export interface UdpOrigin extends LocalEnd {
  /**
   * Accept replies from any port of the server's address. rpcbind replies to forwarded calls from another port.
   * With this option, the operating system cannot report that the server is unreachable. Default: false.
   */
  readonly anyPort?: boolean | undefined;
  /**
   * Which replies to accept from a server with several addresses. `true` accepts any address and port, as libtirpc
   * does, and `false` only the address that was called. By default, the client accepts any address with the server's
   * port, until a reply has come from the address that was called.
   */
  readonly anyAddress?: boolean | undefined;
}

/** A UDP server whose address is looked up when it is needed. */
export interface UdpTarget {
  /** The name of the server in messages, for example `localhost:9001`. */
  readonly target: string;
  /**
   * Returns at least one IP address and port of the server, in the order in which to try them.
   * @param signal  aborted when the result is no longer needed
   */
  locate(signal: AbortSignal, origin?: UdpOrigin): Promise<readonly HostPort[]>;
}

/** Returns the target for a server with a known port, so that only its host name needs to be resolved. */
export function portTarget({ host, port }: HostPort): UdpTarget {
  return {
    target: formatAddress(host, port),
    locate: async () => (await hostAddresses(host)).map((address) => ({ host: address, port })),
  };
}

/**
 * The IP addresses that a host has, in the order in which they are to be tried; there is at least one.
 * @throws Error from the operating system, with its errno in `code`
 */
export async function hostAddresses(host: string): Promise<string[]> {
  if (isIP(host) !== 0) return [host];
  if (host === "localhost") return [...LOCALHOST];
  const found = await lookup(host, { all: true, verbatim: true });
  return found.map(({ address }) => address);
}
