import type { Probed } from "../harness/disk-probe.ts";
import { probeDisk, withoutStalls } from "../harness/disk-probe.ts";
import { prepareClient } from "../harness/fairness-client.ts";
import { sleep } from "../harness/poll.ts";
import type { Workspace } from "../harness/workspace.ts";
import type { AgedCluster } from "./clusters.ts";
import type { AgedJob, AgedResult, Shape } from "./plan.ts";

const POLL_MS = 500;
const BATCH_KEYS_MAX = 100;
/** The warm-up lets the servers compile their reads, and brings the values into the page cache. */
const STEADY_TIMES = { warmUpMs: 45_000, steadyMs: 20_000 };

/** Runs the jobs of one shape against a cluster, and follows its history. */
export class Driver {
  /** The number of compactions so far. */
  compactions = 0;
  historyBytes = 0;
  /** The largest history since the last job began. */
  peakHistoryBytes = 0;
  private readonly workspace: Workspace;
  private readonly cluster: AgedCluster;
  private readonly shape: Shape;
  private nextNumber = 0;
  private oldestRevision = 1;

  constructor(workspace: Workspace, cluster: AgedCluster, shape: Shape) {
    this.workspace = workspace;
    this.cluster = cluster;
    this.shape = shape;
  }

  /** Runs a job until `isDone`, which receives the job's age in seconds. */
  until(kind: "bulk" | "writers", isDone: (seconds: number) => boolean): Promise<AgedResult> {
    return this.run(kind, async (job) => {
      const startMs = performance.now();
      do {
        await sleep(POLL_MS);
        await this.poll(job);
      } while (!isDone((performance.now() - startMs) / 1_000));
    });
  }

  /** Runs the steady job, and probes the disk after its warm-up. It is repeated if the disk stalls. */
  steady(): Promise<AgedResult & Probed> {
    return withoutStalls(async () => {
      let probed!: Probed;
      const result = await this.run("steady", async ({ warmUpMs, steadyMs }) => {
        await sleep(warmUpMs);
        probed = await probeDisk(this.workspace, sleep(steadyMs));
      });
      return { ...result, ...probed };
    });
  }

  /** Runs a job until it ends by itself, or else for as long as `meanwhile` takes. */
  async run(kind: AgedJob["kind"], meanwhile?: (job: AgedJob) => Promise<void>): Promise<AgedResult> {
    const { shape } = this;
    const batchKeys = Math.min(BATCH_KEYS_MAX, Math.ceil(this.cluster.batchBytes / shape.valueBytes));
    const job: AgedJob = { ...shape, kind, batchKeys, firstNumber: this.nextNumber, ...STEADY_TIMES };
    const client = await prepareClient<AgedResult>(this.workspace, await this.cluster.client(), job);
    this.peakHistoryBytes = 0;
    client.start();
    await meanwhile?.(job);
    const result = await client.finish();
    await this.poll(job);
    this.nextNumber = result.nextNumber;
    const { completed, failed, seconds, lastError } = result;
    const failures = failed === 0 ? "" : `; ${failed} failed: ${lastError}`;
    console.error(`... ${kind}: ${completed} calls in ${Math.round(seconds)} s${failures}`);
    return result;
  }

  private async poll(job: AgedJob): Promise<void> {
    const { bytes, oldestRevision } = await this.cluster.pollHistory(job);
    this.historyBytes = bytes;
    this.peakHistoryBytes = Math.max(this.peakHistoryBytes, bytes);
    if (oldestRevision <= this.oldestRevision) return;
    this.oldestRevision = oldestRevision;
    this.compactions += 1;
  }
}
