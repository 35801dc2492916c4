import type { CallOptions } from "../../../oncrpc/procedure.ts";
import type { Link } from "../ports.ts";

/** The slowest link that timeouts allow for: 64 KiB/s, or about 0.5 Mbit/s. */
const SLOWEST_BYTES_PER_MS = 64;

/** The round trips of a call that first has to open a TLS connection, with a margin. */
export const FIRST_CALL_ROUND_TRIPS = 8;

/** A connection with this many unconfirmed bytes carries bulk data, which delays the calls behind it. */
export const BULK_BYTES = 65_536;

/** The longest time that sending `bytes` may take. */
export function transferMs(bytes: number): number {
  return bytes / SLOWEST_BYTES_PER_MS;
}

/** The timeout for a call of `bytes` on which the server may work for `workMs`, with the network's share added. */
export function timeoutOn(link: Link, workMs: number, bytes: number = 0): CallOptions {
  const networkMs = FIRST_CALL_ROUND_TRIPS * link.roundTripMs + transferMs(link.unconfirmedBytes + bytes);
  return { timeoutMs: workMs + networkMs };
}

/** The most that DNS lookups add to a default timeout. Resolvers usually wait 5 s for each name server that is down. */
export const LOOKUP_ALLOWANCE_MS = 10_000;
