import { setTimeout as sleep } from "node:timers/promises";
import { KvV1Client } from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { recentWaitsIn } from "../../../src/kv/protocol/write-waits.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const PAUSE_MS = 100;
const LONG_WAIT_MS = 1_000;
const RECENT_PUTS = 11;
const PLANNED = "a planned restart";

/** Times a put ten times a second, and finds the cause of each one that takes more than a second. */
export class Waits {
  /** The durations of the long waits in milliseconds, by cause. */
  readonly long: Map<string, number[]> = new Map();
  /** A description of each long wait for which no server names a cause. */
  readonly unexplained: string[] = [];
  private readonly kv: KvClient;
  private readonly cluster: RealCluster;
  private readonly onProgress: (text: string) => void;
  private recentMs: number[] = [0];
  private lastPlannedMs = 0;
  private isInPlannedStep = false;

  constructor(kv: KvClient, cluster: RealCluster, onProgress: (text: string) => void) {
    this.kv = kv;
    this.cluster = cluster;
    this.onProgress = onProgress;
  }

  /** The median of the latest puts. */
  get medianMs(): number {
    return this.recentMs.toSorted((a, b) => a - b)[this.recentMs.length >> 1]!;
  }

  /** Runs a step that stops a server or moves the leadership. */
  async planned(step: () => Promise<void>): Promise<void> {
    this.isInPlannedStep = true;
    await step();
    this.isInPlannedStep = false;
    this.lastPlannedMs = performance.now();
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const beganMs = performance.now();
      await this.kv.put("probe", "");
      const tookMs = performance.now() - beganMs;
      this.recentMs = [...this.recentMs, tookMs].slice(-RECENT_PUTS);
      if (tookMs > LONG_WAIT_MS) await this.explain(beganMs, tookMs);
      await sleep(PAUSE_MS);
    }
  }

  private async explain(beganMs: number, tookMs: number): Promise<void> {
    const isPlanned = this.isInPlannedStep || this.lastPlannedMs > beganMs;
    const waits = (await Promise.all(this.cluster.running.map(waitsAt))).flat();
    const named = waits.find(({ seconds }) => 1_000 * seconds >= tookMs / 2)?.cause;
    const cause = isPlanned ? PLANNED : named;
    this.onProgress(`a put took ${Math.round(tookMs)} ms; cause: ${cause ?? "unknown"}`);
    if (cause === undefined)
      this.unexplained.push(`${Math.round(tookMs)} ms at minute ${(beganMs / 60_000).toFixed(1)}`);
    else this.long.set(cause, [...(this.long.get(cause) ?? []), tookMs]);
  }
}

async function waitsAt(server: RealServer): Promise<ReturnType<typeof recentWaitsIn>> {
  const rpc = server.connect();
  const response = await new KvV1Client(rpc).metrics().catch(() => undefined);
  rpc.close();
  return recentWaitsIn(response?.metrics ?? []);
}
