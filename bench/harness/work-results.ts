import type { Comparison, Target } from "./comparison.ts";
import { probeP99Ms } from "./disk-probe.ts";
import { percentile } from "./percentile.ts";
import type { CallTiming, WorkFigures } from "./work.ts";
import type { Workload } from "./workloads.ts";

/** The figures of one contestant: an array with one element per round for each workload. */
export interface WorkResults {
  readonly name: string;
  readonly figures: ReadonlyMap<Workload, WorkFigures[]>;
}

type Row = readonly [
  benchmark: string,
  unit: string,
  pick: (figures: WorkFigures) => number,
  target?: Target | undefined,
];

const PERCENTILES = [50, 99, 99.9];

/**
 * Returns the table rows of one workload.
 * @param target  applies to the throughput, or to the latencies of an open-loop workload
 * @throws Error if the two contestants did not do the same work
 */
export function compareWork(
  ours: WorkResults,
  peer: WorkResults | undefined,
  workload: Workload,
  target: Target | undefined,
  name: string = workload.name,
): Comparison[] {
  const throughput: Row = [name, "1/s", ({ rate }) => rate, target];
  return rowsOf(ours, peer, workload, [
    ...(workload.work.kind === "steady" ? latencyRows(name, target) : [throughput]),
    ["  processor time of the servers", "µs", ({ serversUs }) => serversUs],
    ["  processor time of the client", "µs", ({ clientUs }) => clientUs],
    ["  memory of a server, without files", "MiB", ({ memoryMib }) => memoryMib],
  ]);
}

/** Returns a line for each steady workload, which says how many measurements were repeated. */
export function describeRepeats(sides: readonly WorkResults[]): string[] {
  const workloads = [...sides[0]!.figures.keys()].filter(({ work }) => work.kind === "steady");
  return workloads.map((one) => {
    const counts = sides.map(({ name, figures }) => {
      const repeats = figures.get(one)!.reduce((sum, round) => sum + round.repeats, 0);
      return `${repeats} for ${name}`;
    });
    return `${one.name}: measurements repeated after a stall of the disk: ${counts.join(", ")}`;
  });
}

/** Like `compareWork`, but returns only two rows. */
export function compareThroughputAndP99(
  ours: WorkResults,
  peer: WorkResults | undefined,
  workload: Workload,
  target: Target | undefined,
): Comparison[] {
  return rowsOf(ours, peer, workload, [
    [workload.name, "1/s", ({ rate }) => rate, target],
    ["  p99 latency", "ms", ({ p99Ms }) => p99Ms],
  ]);
}

function rowsOf(
  ours: WorkResults,
  peer: WorkResults | undefined,
  workload: Workload,
  rows: readonly Row[],
): Comparison[] {
  const ourRounds = ours.figures.get(workload)!;
  const peerRounds = peer?.figures.get(workload) ?? [];
  const bytes = new Set([...ourRounds, ...peerRounds].map(({ bytesEach }) => bytesEach));
  if (bytes.size > 1)
    throw new Error(`${workload.name}: the bytes of an operation differ: ${[...bytes].join(", ")}`);
  return rows.map(([benchmark, unit, pick, rowTarget]) => ({
    benchmark,
    unit,
    peerName: peer?.name ?? "",
    sundial: ourRounds.map(pick),
    peer: peerRounds.map(pick),
    target: rowTarget,
  }));
}

function latencyRows(name: string, target: Target | undefined): Row[] {
  const rows = (label: string, timesOf: (calls: readonly CallTiming[]) => number[], goal?: Target): Row[] =>
    PERCENTILES.map((rank) => [
      `${label}: p${rank}`,
      "ms",
      ({ calls }) => percentile(timesOf(calls), rank),
      goal,
    ]);
  const latencies = (calls: readonly CallTiming[]): number[] => calls.map(({ finishedMs }) => finishedMs);
  return [
    ...rows(name, latencies, target),
    ...rows("  puts", (calls) => latencies(calls).filter((_, index) => index % 2 === 0)),
    ...rows("  gets", (calls) => latencies(calls).filter((_, index) => index % 2 === 1)),
    ...rows("  late start in the client", (calls) => calls.map(({ startedMs }) => startedMs)),
    ["  a bare sync beside it: p99", "ms", probeP99Ms],
  ];
}
