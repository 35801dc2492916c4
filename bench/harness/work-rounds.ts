/** Runs workloads on contestants that take turns, for the parts `work` and `rivals`. */
import { setTimeout as sleep } from "node:timers/promises";
import { peakMemoryBytes } from "./machine.ts";
import type { PartContext } from "./part.ts";
import { runProgram } from "./run-program.ts";
import { runWork, type Work, type WorkFigures } from "./work.ts";
import type { WorkResults } from "./work-results.ts";
import type { Servers } from "./work-servers.ts";
import { fillsFor, type Times, type Workload, workOf } from "./workloads.ts";

const ROUNDS = 3;
/** Under these loads, a server writes a checkpoint at least once a second. */
const TIMES = { warmUpMs: 2_000, measureMs: 5_000 };
export const COLD_TIMES: Times = { warmUpMs: 0, measureMs: 3_000 };
/** Lets the servers finish the background work of one workload before the next begins. */
const PAUSE_MS = 1_000;
const QUICK_TIMES = { warmUpMs: 50, measureMs: 200 };
const QUICK_KEYS = 2_000;
const MIB = 2 ** 20;

/** The target for the throughput, as a ratio to that of the build in `--base`. */
export const THROUGHPUT_TO_BASE = 0.95;

/** A contestant and its figures. */
export interface Side extends WorkResults {
  readonly start: () => Promise<Servers>;
  /** Of the process that held the most, in each round. */
  readonly peakMib: number[];
}

export function sideOf(name: string, workloads: readonly Workload[], start: Side["start"]): Side {
  return { name, start, figures: new Map(workloads.map((one) => [one, []])), peakMib: [] };
}

/** Returns the number of each round, and the order of its contestants, which is reversed in every second round. */
export function roundsOf(
  { quick, rounds = quick ? 1 : ROUNDS }: PartContext,
  sides: readonly Side[],
): { round: number; order: readonly Side[] }[] {
  return Array.from({ length: rounds }, (_, at) => ({
    round: at + 1,
    order: at % 2 === 0 ? sides : sides.toReversed(),
  }));
}

/** Runs one client to its end. With `--quick`, it shortens the work. */
export function runOn({ workspace, quick }: PartContext, servers: Servers, work: Work): Promise<WorkFigures> {
  return runWork(workspace, servers.client(work), quick ? shortened(work) : work, servers.pids);
}

/** Runs workloads on a new cluster, and returns the peak memory of its largest server in MiB. */
export async function runOnNewCluster(
  context: PartContext,
  side: Side,
  workloads: readonly Workload[],
  warmUp: (servers: Servers) => Promise<void>,
): Promise<number> {
  const servers = await side.start();
  const pause = async (): Promise<void> => {
    if (!context.quick) await sleep(PAUSE_MS);
    await runProgram(context.workspace, "sync", []);
  };
  const measured = workloads.map((one) => workOf(one, timesOf(one)));
  // Fill first, so that the warm-up's checkpoints move the records to disk before they are read.
  for (const fill of measured.flatMap(fillsFor)) await runOn(context, servers, fill);
  await warmUp(servers);
  for (const [at, one] of workloads.entries()) {
    await pause();
    side.figures.get(one)!.push(await runOn(context, servers, measured[at]!));
  }
  const peakBytes = Math.max(...servers.pids.map(peakMemoryBytes));
  await servers.stop();
  await pause();
  return peakBytes / MIB;
}

function timesOf({ isCold, warmUpMs = TIMES.warmUpMs }: Workload): Times {
  return isCold ? COLD_TIMES : { ...TIMES, warmUpMs };
}

export function shortened(full: Work): Work {
  return {
    ...full,
    ...QUICK_TIMES,
    keys: Math.min(full.keys, QUICK_KEYS),
    ...(full.historyPuts && { historyPuts: QUICK_KEYS }),
  };
}
