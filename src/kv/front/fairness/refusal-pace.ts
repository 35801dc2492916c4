import { PROMPT_REFUSALS, REFUSAL_INTERVAL_MS } from "../policy.ts";

/**
 * Spaces out the refusals of one connection's long polls. A client repeats a refused poll soon, so a client with too
 * many watches would otherwise keep the server busy with decoding and refusing them.
 */
export class RefusalPace {
  /** When the latest refusal is due. It lies in the past while the connection has prompt refusals left. */
  private dueMs = Number.NEGATIVE_INFINITY;

  /** Returns how long the next refusal must wait, which is at most `limitMs`. */
  nextDelayMs(nowMs: number, limitMs: number): number {
    const earliestMs = nowMs - PROMPT_REFUSALS * REFUSAL_INTERVAL_MS;
    const dueMs = Math.max(this.dueMs, earliestMs) + REFUSAL_INTERVAL_MS;
    // A refusal that cannot wait for its turn takes none. Otherwise, the turns would move ever further ahead.
    if (dueMs - nowMs > limitMs) return limitMs;
    this.dueMs = dueMs;
    return Math.max(0, dueMs - nowMs);
  }
}
