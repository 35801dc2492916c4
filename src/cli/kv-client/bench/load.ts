/** This folder generates the load of `kv_client bench`, and measures its latency. Start reading at `Load.run`. */
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { LatencyHistogram } from "./latency-histogram.ts";
import { LOAD_KEY_PREFIX } from "./load-keys.ts";

export type LoadOperation = "put" | "get";

export interface LoadPlan {
  readonly operation: LoadOperation;
  /** The number of concurrent callers. Each has one request in flight at a time. */
  readonly clients: number;
  /** The total number of requests. */
  readonly total: number;
  /** Bytes in a value. */
  readonly valueSize: number;
  /** The size of a key in bytes. It must be at least `LOAD_KEY_BYTES`, so that the key's number fits. */
  readonly keySize: number;
  /** The number of distinct keys. Puts cycle through them, and gets choose among them at random. */
  readonly keySpace: number;
}

/**
 * A closed-loop load generator: each caller sends its next request when the previous one has completed. Callers are
 * spread evenly over the connections.
 */
export class Load {
  readonly latencies: LatencyHistogram = new LatencyHistogram();
  private readonly plan: LoadPlan;
  private readonly connections: readonly KvClient[];
  private readonly value: Buffer;
  private started = 0;
  private isStopped = false;
  private errorCount = 0;
  private errorsInARow = 0;
  private missCount = 0;
  private lastError: Error | undefined;
  private startedMs = 0;
  private endedMs: number | undefined;

  constructor(plan: LoadPlan, connections: readonly KvClient[]) {
    this.plan = plan;
    this.connections = connections;
    this.value = Buffer.alloc(plan.valueSize, "sundial ");
  }

  /** The number of completed requests, including failures. */
  get finished(): number {
    return this.latencies.count + this.errorCount;
  }

  get errors(): number {
    return this.errorCount;
  }

  /** The number of gets whose key did not exist. */
  get misses(): number {
    return this.missCount;
  }

  /** The error of the most recent failed request, if any. */
  get problem(): Error | undefined {
    return this.lastError;
  }

  get seconds(): number {
    return ((this.endedMs ?? performance.now()) - this.startedMs) / 1000;
  }

  /** Successful calls a second so far. */
  get opsPerSecond(): number {
    return this.seconds > 0 ? this.latencies.count / this.seconds : 0;
  }

  /**
   * Resolves when all calls are done, or after so many failures in a row that the rest would fail as well.
   */
  async run(): Promise<void> {
    this.startedMs = performance.now();
    const { connections } = this;
    const callers = Array.from({ length: this.plan.clients }, (_, caller) =>
      this.runCaller(connections[caller % connections.length]!),
    );
    await Promise.all(callers);
    this.endedMs = performance.now();
  }

  /** Lets `run` end after the calls that are in flight. */
  stop(): void {
    this.isStopped = true;
  }

  private async runCaller(kv: KvClient): Promise<void> {
    while (!this.isStopped && this.started < this.plan.total && this.errorsInARow < this.plan.clients) {
      const call = this.started;
      this.started += 1;
      const beganMs = performance.now();
      try {
        const result = await this.begin(kv, call);
        if (result === undefined) this.missCount += 1;
        this.latencies.record(performance.now() - beganMs);
        this.errorsInARow = 0;
      } catch (error) {
        this.errorCount += 1;
        this.errorsInARow += 1;
        this.lastError = error as Error;
      }
    }
  }

  private begin(kv: KvClient, call: number): Promise<unknown> {
    const { operation, keySpace, keySize } = this.plan;
    if (operation === "put") return kv.put(loadKey(call % keySpace, keySize), this.value);
    return kv.get(loadKey(Math.floor(Math.random() * keySpace), keySize));
  }
}

export function loadKey(number: number, size: number): string {
  return `${LOAD_KEY_PREFIX}${String(number).padStart(size - LOAD_KEY_PREFIX.length, "0")}`;
}
