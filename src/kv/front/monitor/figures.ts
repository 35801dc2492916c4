import type { KvMetric } from "../../gen/kv.ts";
import { isWrite, type KvName, PROCEDURES } from "../../protocol/procedures.ts";

/** A server's activity between two polls, for charts. Times are 99th percentiles. */
export interface Figures {
  /** The requests per second that succeeded. */
  readonly writes: number;
  readonly reads: number;
  readonly failedWrites: number;
  readonly failedReads: number;
  readonly writeMs: number | null;
  readonly readMs: number | null;
  /** The time to sync the log to disk. */
  readonly syncMs: number | null;
  /** How much of the time the server's thread was at work, 0 to 1. */
  readonly busy: number;
}

type Metrics = readonly KvMetric[];

/** Procedures for monitoring and health checks, which do not count as work for clients. */
export const MONITORING_PROCEDURES: ReadonlySet<string> = new Set<KvName>([
  "null",
  "status",
  "storage",
  "metrics",
  "journal",
  "resources",
  "clients",
  "members",
]);

/** A missing key or lease, and a condition that does not hold, are ordinary answers of a working store. */
const SUCCESS = /status="(OK|NOT_FOUND|CONFLICT|GONE)"/;

/** Computes rates and latencies from two polls of a server's metrics, taken `seconds` apart. */
export function figuresBetween(before: Metrics, after: Metrics, seconds: number): Figures {
  const growth = growthOf(before, after);
  const writing = (labels: string): boolean => matchesProcedure(labels, (name) => isWrite(name));
  const reading = (labels: string): boolean =>
    matchesProcedure(
      labels,
      (name) => !isWrite(name) && !MONITORING_PROCEDURES.has(name) && PROCEDURES[name].waitMs === undefined,
    );
  const sum = (name: string, has: (labels: string) => boolean = () => true): number =>
    growth.reduce((all, one) => (one.name === name && has(one.labels) ? all + one.value : all), 0);
  const traffic = (
    has: (labels: string) => boolean,
  ): { served: number; failed: number; ms: number | null } => {
    const served = sum("sundial_calls_total", (labels) => has(labels) && SUCCESS.test(labels)) / seconds;
    const failed = sum("sundial_calls_total", (labels) => has(labels) && !SUCCESS.test(labels)) / seconds;
    // The histogram includes failures, whose times alone would suggest a working store.
    const ms = served === 0 && failed > 0 ? null : p99Ms(growth, "sundial_call_seconds_bucket", has);
    return { served, failed, ms };
  };
  const writes = traffic(writing);
  const reads = traffic(reading);
  return {
    writes: writes.served,
    reads: reads.served,
    failedWrites: writes.failed,
    failedReads: reads.failed,
    writeMs: writes.ms,
    readMs: reads.ms,
    syncMs: p99Ms(growth, "sundial_log_sync_seconds_bucket", () => true),
    busy: Math.min(1, sum("sundial_busy_seconds_total") / seconds),
  };
}

function matchesProcedure(labels: string, has: (name: KvName) => boolean): boolean {
  const name = /procedure="(\w+)"/.exec(labels)?.[1];
  return name !== undefined && name in PROCEDURES && has(name as KvName);
}

/** The increase of each metric. A restarted server counts from 0. */
function growthOf(before: Metrics, after: Metrics): Metrics {
  const started = (metrics: Metrics): number | undefined =>
    metrics.find(({ name }) => name === "process_start_time_seconds")?.value;
  if (started(before) !== started(after)) return after;
  return after.map(({ name, labels, value }, at) => {
    const isSame = (other: KvMetric | undefined): boolean => other?.labels === labels && other.name === name;
    // Try the same index in the earlier poll first, because the order changes only when a new metric appears.
    const earlier = isSame(before[at]) ? before[at] : before.find(isSame);
    return { name, labels, value: value - (earlier?.value ?? 0) };
  });
}

const SHARE = 0.99;

/** Estimates the 99th percentile from a histogram's buckets. Returns null if there were no samples. */
function p99Ms(growth: Metrics, name: string, has: (labels: string) => boolean): number | null {
  const ends = new Map<number, number>();
  for (const { name: found, labels, value } of growth) {
    if (found !== name || !has(labels)) continue;
    const le = /le="([^"]+)"/.exec(labels)![1]!;
    const end = le === "+Inf" ? Number.POSITIVE_INFINITY : Number(le) * 1_000;
    ends.set(end, (ends.get(end) ?? 0) + value);
  }
  const counts = [...ends].sort(([a], [b]) => a - b);
  const wanted = (counts.at(-1)?.[1] ?? 0) * SHARE;
  if (wanted === 0) return null;
  const at = counts.findIndex(([, count]) => count >= wanted);
  const [from, below] = counts[at - 1] ?? [0, 0];
  const [to, count] = counts[at]!;
  return Number.isFinite(to) ? from + ((to - from) * (wanted - below)) / (count - below) : from;
}
