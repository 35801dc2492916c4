import type { DeadlineExtension } from "../../kv/client/calls/call-policy.ts";
import { transferMs, wholeSeconds } from "../../kv/platform/liveness/timeouts.ts";

/**
 * The number of round trips that the default timeout allows for TCP slow start. Sending 1 MB after a pause takes about
 * eight, and a value crosses up to three connections.
 */
const SLOW_START_ROUND_TRIPS = 24;
const DOWNLOAD_LIMIT_MS = 30_000;
/**
 * The most extra time that a call gets for a DNS lookup. Resolvers usually wait 5 s for each name server that is down.
 */
const LOOKUP_LIMIT_MS = 10_000;

/** Without `--timeout`, a call gets extra time for a distant server, a large response and a slow DNS lookup. */
export const DEFAULT_DEADLINE: DeadlineExtension = {
  lookupLimitMs: LOOKUP_LIMIT_MS,
  extraMs: (roundTripMs, downloadedBytes, lookupMs) =>
    wholeSeconds(SLOW_START_ROUND_TRIPS * roundTripMs) +
    Math.min(wholeSeconds(transferMs(downloadedBytes)), DOWNLOAD_LIMIT_MS) +
    Math.min(lookupMs, LOOKUP_LIMIT_MS),
};
