import { MAX_ROUND_TRIP_MS } from "./policy.ts";

/** The weight of a sample that is above the estimate. */
const RISE_WEIGHT = 0.25;

/** What all connections to one server have learned about it, and about the network path to it. */
export class PeerPath {
  /** A counter that grows whenever any connection receives something from the server. */
  signsOfLife = 0;
  private estimateMs: number | undefined;

  /** The estimated round-trip time, or 0 before the first sample. */
  get roundTripMs(): number {
    return this.estimateMs ?? 0;
  }

  /** Adds the duration of an exchange that needed no work. Delays only add time, so the estimate rises slowly. */
  addRoundTrip(elapsedMs: number): void {
    const sampleMs = Math.min(elapsedMs, MAX_ROUND_TRIP_MS);
    const previousMs = this.estimateMs ?? sampleMs;
    this.estimateMs = Math.min(sampleMs, previousMs + RISE_WEIGHT * (sampleMs - previousMs));
  }

  /** Adds the duration of a call that may also have waited at the server. */
  addUpperBound(elapsedMs: number): void {
    if (elapsedMs < this.roundTripMs) this.estimateMs = elapsedMs;
  }
}
