import type { ExtendableCallOptions } from "../../../oncrpc/client/pending-calls.ts";
import type { CallOptions } from "../../../oncrpc/procedure.ts";
import type { Link } from "../ports.ts";
import { FIRST_CALL_ROUND_TRIPS, SLOWEST_BYTES_PER_MS } from "./policy.ts";

/** A connection with this many unconfirmed bytes carries bulk data, which delays the calls behind it. */
export const BULK_BYTES = 65_536;

/** The longest time that sending `bytes` may take. */
export function transferMs(bytes: number): number {
  return bytes / SLOWEST_BYTES_PER_MS;
}

/** The longest time that the network may add to a call that has to send `bytes` over `link`. */
export function networkMs(link: Link, bytes: number): number {
  return FIRST_CALL_ROUND_TRIPS * link.roundTripMs + transferMs(bytes);
}

/** The timeout for a call of `bytes` on which the server may work for `workMs`, with the network's share added. */
export function timeoutOn(link: Link, workMs: number, bytes: number = 0): CallOptions {
  return { timeoutMs: workMs + networkMs(link, link.unconfirmedBytes + bytes) };
}

/**
 * Returns the options for one small call, which gets `localMs` plus the round trips that the server's distance adds.
 * The round-trip time is read when `localMs` has passed, because a new link has not measured it before the call.
 */
export function distantTimeout(link: Pick<Link, "roundTripMs">, localMs: number): ExtendableCallOptions {
  let isExtended = false;
  const extensionMs = (): number => {
    if (isExtended) return 0;
    isExtended = true;
    return FIRST_CALL_ROUND_TRIPS * link.roundTripMs;
  };
  return { timeoutMs: localMs, extender: { extensionMs, extendsUnsent: true } };
}

/** Rounds milliseconds down to whole seconds, so that small calls on a local network get no extra time. */
export function wholeSeconds(ms: number): number {
  return Math.floor(ms / 1_000) * 1_000;
}
