/** The two measurements of the `aged` part: a new store, and the same store with a full history. */

import { probeP99Ms } from "../harness/disk-probe.ts";
import { cpuMicroseconds, diskReads } from "../harness/machine.ts";
import type { Workspace } from "../harness/workspace.ts";
import { MIB } from "../large/plan.ts";
import { diskBytes } from "../large/stored-data.ts";
import type { AgedCluster } from "./clusters.ts";
import type { Driver } from "./driver.ts";
import { type AgedResult, HISTORY_BYTES } from "./plan.ts";

const WARM_UP_SECONDS = 10;
const NEW_SECONDS = 30;
const MEASURED_COMPACTIONS = 3;
/** At 1,000 calls a second, larger values would be a full load. */
const STEADY_VALUE_BYTES_MAX = 1_000;

export interface Run {
  readonly workspace: Workspace;
  readonly cluster: AgedCluster;
  readonly driver: Driver;
  readonly valueBytes: number;
}

export type Report = (name: string, value: number, unit: string) => void;

/** Measures the store before its first compaction, and returns its puts a second. */
export async function measureNew(run: Run, report: Report): Promise<number> {
  const { driver } = run;
  const hasFilled = (share: number): boolean => driver.peakHistoryBytes > share * HISTORY_BYTES;
  await driver.run("seed");
  await driver.until("writers", (seconds) => seconds > WARM_UP_SECONDS || hasFilled(1 / 8));
  await measureSteady(run, report);
  return measureWriters(run, (seconds) => seconds > NEW_SECONDS || hasFilled(3 / 4), report);
}

/**
 * Measures the store from one compaction until the third after it, and returns its puts a second. The steady calls
 * follow at once, so they run while that compaction's history is removed.
 */
export async function measureAged(run: Run, limitSeconds: number, report: Report): Promise<number> {
  const { workspace, cluster, driver } = run;
  const before = driver.compactions;
  const isDone = (seconds: number): boolean =>
    driver.compactions >= before + MEASURED_COMPACTIONS || seconds > limitSeconds;
  const rate = await measureWriters(run, isDone, report);
  report("compactions measured", driver.compactions - before, "count");
  report("largest history", driver.peakHistoryBytes / MIB, "MiB");
  await measureSteady(run, report);
  report("history at the end", driver.historyBytes / MIB, "MiB");
  const sizes = await Promise.all(cluster.servers.dataDirs.map((path) => diskBytes(workspace, path)));
  report("data directory", Math.max(...sizes) / MIB, "MiB");
  return rate;
}

async function measureWriters(
  run: Run,
  isDone: (seconds: number) => boolean,
  report: Report,
): Promise<number> {
  const { pids } = run.cluster.servers;
  const totals = (): { cpuUs: number; readBytes: number; faults: number } => ({
    cpuUs: cpuMicroseconds(pids),
    readBytes: pids.reduce((sum, pid) => sum + diskReads(pid).bytes, 0),
    faults: pids.reduce((sum, pid) => sum + diskReads(pid).mainThreadFaults, 0),
  });
  const before = totals();
  const result = await run.driver.until("writers", isDone);
  const after = totals();
  const { completed, seconds, slowestMs } = result;
  report("puts", completed / seconds, "ops/s");
  report("slowest put", slowestMs, "ms");
  report("a server's CPU time for a put", (after.cpuUs - before.cpuUs) / pids.length / completed, "µs");
  report(
    "a server's disk reads for a put",
    (after.readBytes - before.readBytes) / pids.length / completed,
    "bytes",
  );
  report("major faults of the main threads", after.faults - before.faults, "count");
  reportFailures("failed puts", result, report);
  return completed / seconds;
}

async function measureSteady({ driver, valueBytes }: Run, report: Report): Promise<void> {
  if (valueBytes > STEADY_VALUE_BYTES_MAX) return;
  const result = await driver.steady();
  report("1,000 calls a second: p50", result.medianMs, "ms");
  report("1,000 calls a second: p99", result.p99Ms, "ms");
  report("1,000 calls a second: p99.9", result.p999Ms, "ms");
  report("a bare sync beside them: p99", probeP99Ms(result), "ms");
  report("repeats after a stall of the disk", result.repeats, "count");
  reportFailures("1,000 calls a second: failed", result, report);
}

function reportFailures(name: string, { failed }: AgedResult, report: Report): void {
  if (failed > 0) report(name, failed, "count");
}
