import type { OptionNames } from "../../base/options.ts";
import { RECONNECT_MAX_MS, RECONNECT_MIN_MS } from "../policy.ts";

/** How long to wait before the next attempt to connect. */
export interface BackoffOptions {
  /** The delay after the first failure, in milliseconds. Default: 20. */
  readonly minMs?: number | undefined;
  /**
   * The maximum delay, in milliseconds. Each failure doubles the delay up to this value. Default: 1000, or `minMs`
   * if that is larger.
   */
  readonly maxMs?: number | undefined;
}

export const BACKOFF_NAMES: OptionNames<BackoffOptions> = { minMs: "value", maxMs: "value" };

/**
 * Returns the delay after `failures` consecutive failures. It grows exponentially, and is randomly reduced by up to
 * half, so that clients that lost the same server do not all reconnect at once.
 *
 * @param random  a number from 0 to 1
 */
export function backoffDelayMs(failures: number, random: number, options: BackoffOptions = {}): number {
  if (failures === 0) return 0;
  const minMs = options.minMs ?? RECONNECT_MIN_MS;
  const maxMs = options.maxMs ?? Math.max(minMs, RECONNECT_MAX_MS);
  const fullMs = Math.min(maxMs, minMs * 2 ** (failures - 1));
  return fullMs * (0.5 + random / 2);
}
