import { ROUND_TRIP_PERIOD_MS } from "../../policy.ts";

/**
 * The shortest recent round-trip time to the most distant voter. A pause, an outage or a queue lengthens single round
 * trips, but does not make the network longer.
 */
export class NetworkDistance {
  private period = 0;
  private shortestMs = Number.POSITIVE_INFINITY;
  private previousShortestMs = Number.POSITIVE_INFINITY;

  /** Adds the current estimate of the round-trip time, and returns the distance in milliseconds. */
  update(roundTripMs: number, nowMs: number): number {
    const period = Math.floor(nowMs / ROUND_TRIP_PERIOD_MS);
    if (period !== this.period) {
      this.period = period;
      this.previousShortestMs = this.shortestMs;
      this.shortestMs = Number.POSITIVE_INFINITY;
    }
    // An estimate of 0 means that nothing has been measured yet.
    if (roundTripMs > 0) this.shortestMs = Math.min(this.shortestMs, roundTripMs);
    return Math.min(roundTripMs, this.shortestMs, this.previousShortestMs);
  }
}
