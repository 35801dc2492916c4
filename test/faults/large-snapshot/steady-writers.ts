import { LatencyHistogram } from "../../../src/cli/kv-client/bench/latency-histogram.ts";
import { type KvClient, KvUnavailableError, KvUncertainError } from "../../../src/kv/index.ts";

const VALUE = Buffer.alloc(256, "steady ");
const KEYS = 10_000;

/**
 * Clients that write one small value after the other, until they are stopped. While a server lacks a snapshot and another one
 * starts there is no majority, and a write may find none in time: that is counted, and no fault.
 */
export class SteadyWriters {
  private readonly kv: KvClient;
  private readonly done: Promise<void>;
  private latencies = new LatencyHistogram();
  private written = 0;
  private failures = 0;
  private isStopped = false;

  constructor(kv: KvClient, clients: number) {
    this.kv = kv;
    this.done = Promise.all(Array.from({ length: clients }, () => this.write())).then(() => {});
  }

  /** What was measured since the last call, or the beginning. */
  take(): LatencyHistogram {
    const taken = this.latencies;
    this.latencies = new LatencyHistogram();
    return taken;
  }

  /** @returns how many writes found no majority in time */
  async stop(): Promise<number> {
    this.isStopped = true;
    await this.done;
    return this.failures;
  }

  private async write(): Promise<void> {
    while (!this.isStopped) {
      const beganMs = performance.now();
      try {
        await this.kv.put(`steady ${this.written++ % KEYS}`, VALUE);
        this.latencies.record(performance.now() - beganMs);
      } catch (error) {
        if (!(error instanceof KvUnavailableError || error instanceof KvUncertainError)) throw error;
        this.failures += 1;
      }
    }
  }
}
