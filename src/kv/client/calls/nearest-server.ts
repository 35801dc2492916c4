import { KV_STATUS } from "../../gen/kv.ts";
import type { ClientWorld } from "../client-world.ts";
import { NEARER_FACTOR, NEARER_MARGIN_MS, SURVEY_INTERVAL_MS, SURVEY_TIMEOUT_MS } from "../policy.ts";
import { canServe } from "./can-serve.ts";
import type { Endpoint } from "./endpoint.ts";

/** The number of round trips measured per server. The shortest counts, because handshakes and queues only add time. */
const SAMPLES = 3;
const UNHEALTHY = Number.POSITIVE_INFINITY;

/** The result of a survey: each server's response time in milliseconds, or infinity if it is not healthy. */
export type Distances = readonly number[];

interface SurveyedServers {
  readonly endpoints: readonly Endpoint[];
  readonly world: ClientWorld;
  /** The id of the client's cluster, or 0 until the client is bound to a cluster. */
  readonly cluster: number;
  readonly isClosed: boolean;
}

/** Returns the index of the server that a client should use, given the index of its current server. */
export function chooseNearest(distances: Distances, current: number): number {
  const nearestMs = Math.min(...distances);
  const isClearlyNearer = nearestMs < NEARER_FACTOR * distances[current]! - NEARER_MARGIN_MS;
  return isClearlyNearer ? distances.indexOf(nearestMs) : current;
}

/** Measures the distance and health of all servers for `preferNearest`, as long as the client makes calls. */
export class DistanceSurvey {
  /** The latest result. Each survey creates a new array. */
  distances: Distances | undefined;
  private readonly servers: SurveyedServers;
  private readonly samplesMs: number[][];
  private firstResult: Promise<void> | undefined;
  private isRunning = false;
  private dueMs = Number.NEGATIVE_INFINITY;
  private failovers = 0;
  /** The highest revision in the surveys so far. A server that has not reached it by the next survey is lagging. */
  private newestRevision = 0;

  constructor(servers: SurveyedServers) {
    this.servers = servers;
    this.samplesMs = servers.endpoints.map(() => []);
  }

  /**
   * Starts a survey if one is due.
   * @returns a promise for the first result, or undefined if a call has nothing to wait for
   */
  refresh(): Promise<void> | undefined {
    const { world, isClosed } = this.servers;
    if (!this.isRunning && !isClosed && world.nowMs() >= this.dueMs)
      this.firstResult = new Promise((resolve) => void this.run(resolve));
    return this.distances === undefined && this.failovers === 0 ? this.firstResult : undefined;
  }

  /**
   * Records a failover. It postpones the next latency measurement, which could send calls back to the failed server.
   */
  noteFailover(): void {
    this.failovers += 1;
    this.dueMs = this.servers.world.nowMs() + SURVEY_INTERVAL_MS;
  }

  private async run(onResult: () => void): Promise<void> {
    const { servers, failovers } = this;
    const distances = servers.endpoints.map(() => UNHEALTHY);
    const publish = (): void => {
      // Discard the measurements if a call has failed over meanwhile, because they may show the failed server as
      // healthy.
      if (this.failovers === failovers) this.distances = [...distances];
      onResult();
    };
    this.isRunning = true;
    await Promise.all(
      servers.endpoints.map(async (endpoint, index) => {
        distances[index] = await this.measure(endpoint, this.samplesMs[index]!);
        // Publish a result as soon as one server is healthy, so that the client's first calls do not wait for distant
        // servers.
        if (this.distances === undefined && distances[index] !== UNHEALTHY) publish();
      }),
    );
    publish();
    this.isRunning = false;
    this.dueMs = servers.world.nowMs() + SURVEY_INTERVAL_MS;
  }

  private async measure(endpoint: Endpoint, samplesMs: number[]): Promise<number> {
    const { servers, newestRevision } = this;
    const startMs = servers.world.nowMs();
    try {
      const report = await endpoint.rpc.call(KV_STATUS, undefined, { timeoutMs: SURVEY_TIMEOUT_MS });
      samplesMs.push(servers.world.nowMs() - startMs);
      if (samplesMs.length > SAMPLES) samplesMs.shift();
      const isOwnCluster = servers.cluster === 0 || servers.cluster === report.header.cluster;
      const { cluster, revision } = report.header;
      if (cluster === servers.cluster) this.newestRevision = Math.max(this.newestRevision, revision);
      return isOwnCluster && canServe(report) && revision >= newestRevision
        ? Math.min(...samplesMs)
        : UNHEALTHY;
    } catch {
      // The error itself can be dropped: if no server works, the application's call fails and reports the reason.
      return UNHEALTHY;
    }
  }
}
