import type { Profiler } from "node:inspector";
import type { Work } from "../harness/work.ts";
import { fillsFor, type Workload, workOf } from "../harness/workloads.ts";

/** The instructions for one process of `worker.ts`. */
export interface CountPlan {
  /** The directory of the build. */
  readonly root: string;
  /** An empty directory for the servers' data. */
  readonly directory: string;
  /** The worker does not search for free ports itself, because that would use a varying number of its seeded random values. */
  readonly ports: readonly number[];
  readonly fills: readonly Work[];
  readonly work: Work;
  /** The number of calls that are counted. */
  readonly calls: number;
}

/** What the worker prints: the totals of the counted calls. */
export interface CountTotals {
  readonly coverage: readonly Profiler.ScriptCoverage[];
  readonly allocatedBytes: number;
  readonly writtenBytes: number;
}

interface Size extends Partial<Pick<Work, "keys" | "historyPuts">> {
  readonly calls: number;
}

/**
 * The workloads that can be counted, scaled down to a few seconds each. A workload of puts has no more keys than calls,
 * so that its warm-up creates them all.
 */
const SIZES: Readonly<Record<string, Size>> = {
  "put-1000": { calls: 2_000, keys: 2_000 },
  "put-1": { calls: 300, keys: 300 },
  "get-64": { calls: 3_200, keys: 500 },
  "get-1": { calls: 1_000, keys: 500 },
  range: { calls: 20, keys: 1_200 },
  txn: { calls: 448 },
  watch: { calls: 240, keys: 240 },
  lock: { calls: 120 },
  "lock-1": { calls: 120 },
  "get-large": { calls: 1_000, keys: 50 },
  "put-large": { calls: 160, keys: 50 },
  load: { calls: 24 },
  "put-64": { calls: 1_280, keys: 1_280 },
  "put-aged": { calls: 1_280, keys: 500, historyPuts: 1_000 },
};

/** @throws Error if one of the workloads cannot be counted */
export function requireCountable(workloads: readonly Workload[]): void {
  const other = workloads.find(({ id }) => SIZES[id] === undefined);
  if (other !== undefined)
    throw new Error(`workload "${other.id}" cannot be counted; choose from ${Object.keys(SIZES).join(", ")}`);
}

export function planOf(
  workload: Workload,
  root: string,
  directory: string,
  ports: readonly number[],
): CountPlan {
  const { calls, ...scaled } = SIZES[workload.id]!;
  const work = { ...workOf(workload, { warmUpMs: 0, measureMs: 0 }), ...scaled };
  return { root, directory, ports, fills: fillsFor(work), work, calls };
}
