import type { HistoryEvent } from "../../support/histories/event.ts";

/** A stretch of time, on the clock of a history. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** When writes were acknowledged, oldest first. */
export function acknowledgementsMs(events: readonly HistoryEvent[]): number[] {
  return events
    .filter(({ op, outcome }) => (op === "put" || op === "delete") && outcome.kind === "ok")
    .map((event) => event.return!)
    .sort((a, b) => a - b);
}

/**
 * The longest time without an acknowledged write that began, or went on, in a span; in milliseconds. What was before
 * the span does not count: the clients may have rested.
 *
 * @param timesMs  see `acknowledgementsMs`; the last one is behind the span
 */
export function longestSilenceMs(timesMs: readonly number[], { fromMs, toMs }: Span): number {
  let longest = 0;
  let sinceMs = fromMs;
  for (const timeMs of timesMs) {
    if (timeMs <= fromMs) continue;
    longest = Math.max(longest, timeMs - sinceMs);
    if (timeMs >= toMs) break;
    sinceMs = timeMs;
  }
  return longest;
}
