import { createHistogram } from "node:perf_hooks";

const NS_PER_MS = 1e6;

/** A histogram of latencies, which keeps three significant digits. */
export class LatencyHistogram {
  maxMs = 0;
  private readonly histogram = createHistogram();

  get count(): number {
    return this.histogram.count;
  }

  record(ms: number): void {
    this.histogram.record(Math.max(1, Math.round(ms * NS_PER_MS)));
    this.maxMs = Math.max(this.maxMs, ms);
  }

  /** Returns the latency at a quantile such as 0.99, in milliseconds, or 0 if there are no samples. */
  quantileMs(quantile: number): number {
    return Math.min(this.histogram.percentile(100 * quantile) / NS_PER_MS, this.maxMs);
  }
}
