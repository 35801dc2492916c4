import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { formatAddress, type HostPort } from "../address.ts";
import type { LocalEnd } from "../stream/local-end.ts";
import { LOCALHOST } from "../stream/localhost.ts";

/** Where a client sends from, and whose datagrams it takes. */
export interface UdpOrigin extends LocalEnd {
  /**
   * Take replies from all ports of the server's address, not only from the one that is called: rpcbind uses
   * another for its replies to calls that it has passed on. The system then does not tell when nobody is
   * there. Default: false.
   */
  readonly anyPort?: boolean | undefined;
  /** Take replies from anybody, as libtirpc does: a server with several addresses may answer from another. Default: false. */
  readonly anyAddress?: boolean | undefined;
}

/** A server that takes datagrams, wherever it turns out to be. */
export interface UdpTarget {
  /** For messages, for example `localhost:9001`. */
  readonly target: string;
  /**
   * Finds the IP addresses and ports that it may be at, in the order in which they are to be tried; there is
   * at least one.
   * @param signal  aborted when nobody waits for the answer any more
   */
  locate(signal: AbortSignal, origin?: UdpOrigin): Promise<readonly HostPort[]>;
}

/** A server whose port is known. */
export function portTarget({ host, port }: HostPort): UdpTarget {
  return {
    target: formatAddress(host, port),
    locate: async () => (await hostAddresses(host)).map((address) => ({ host: address, port })),
  };
}

/**
 * The IP addresses that a host has, in the order in which they are to be tried; there is at least one.
 * @throws Error of the system, with its errno in `code`
 */
export async function hostAddresses(host: string): Promise<string[]> {
  if (isIP(host) !== 0) return [host];
  if (host === "localhost") return [...LOCALHOST];
  const found = await lookup(host, { all: true, verbatim: true });
  return found.map(({ address }) => address);
}
