import type { ExtendableCallOptions } from "../../../oncrpc/client/pending-calls.ts";
import type { Link } from "../ports.ts";
import { FIRST_CALL_ROUND_TRIPS } from "./timeouts.ts";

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
