import type { DeadlineExtension } from "../../kv/client/calls/call-policy.ts";
import { transferMs, wholeSeconds } from "../../kv/platform/liveness/timeouts.ts";
import { DOWNLOAD_LIMIT_MS, LOOKUP_LIMIT_MS, SLOW_START_ROUND_TRIPS } from "../policy.ts";

/** Without `--timeout`, a call gets extra time for a distant server, a large response and a slow DNS lookup. */
export const DEFAULT_DEADLINE: DeadlineExtension = {
  lookupLimitMs: LOOKUP_LIMIT_MS,
  extraMs: (roundTripMs, downloadedBytes, lookupMs) =>
    wholeSeconds(SLOW_START_ROUND_TRIPS * roundTripMs) +
    Math.min(wholeSeconds(transferMs(downloadedBytes)), DOWNLOAD_LIMIT_MS) +
    Math.min(lookupMs, LOOKUP_LIMIT_MS),
};
