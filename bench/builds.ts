/**
 * Compares the cost per call of this checkout with other commits: `npm run compare -- COMMIT…`.
 *
 * By default, it measures CPU time. The clusters and clients of all builds stay running and warm. They take turns in
 * short bursts, so that a slow minute of the machine affects all builds equally. With `--count`, it counts the work
 * instead (`count/count.ts`), and exits with 1 if this checkout is costlier. With `--loads`, it looks for ordinary loads
 * that another build serves better (`loads/compare-loads.ts`), and exits with 1 if it finds one.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Command, Option } from "commander";
import { integerParser } from "../src/cli/command-line.ts";
import { isolateEnvironment } from "../test/support/user-settings.ts";
import { countWorkload } from "./count/count.ts";
import { requireCountable } from "./count/plan.ts";
import { type CountPair, formatCounts, formatDifferences, isCostlier } from "./count/report.ts";
import { type Comparison, judge } from "./harness/comparison.ts";
import { cpuMicroseconds } from "./harness/machine.ts";
import { formatTable } from "./harness/table.ts";
import { runWork, startWork, type WorkClient, type WorkFigures } from "./harness/work.ts";
import type { Servers } from "./harness/work-servers.ts";
import { buildWorkers, ROOT } from "./harness/workers.ts";
import { fillsFor, selectWorkloads, type Workload, workOf } from "./harness/workloads.ts";
import { Workspace } from "./harness/workspace.ts";
import { compareLoads, type SeedOptions } from "./loads/compare-loads.ts";
import { type OtherBuild, otherBuild } from "./sundial/other-build.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { startBuild } from "./sundial/sundial-servers.ts";

const TIMES = { warmUpMs: 0, measureMs: 500 };
/** The builds warm up in turns too, because V8 shrinks the heap of a process that has to wait for long. */
const WARM_UP_MS = 4_000;
const PAUSE_MS = 100;
const TIMED_BY_DEFAULT = "put-1000,put-1,get-64,get-1,put-64";
const COUNTED_BY_DEFAULT = "mixed,history,uncontended";

interface Options extends SeedOptions {
  readonly only?: string;
  readonly count?: boolean;
  readonly loads?: boolean;
  readonly rounds: number;
  readonly build: boolean;
}

/** One build's results for one workload. */
interface Outcome {
  /** The throughput of each burst. */
  readonly rates: readonly number[];
  /** The p99 latency of each burst. */
  readonly p99sMs: readonly number[];
  /** The CPU time per call of the servers and the client, including checkpoints between the bursts. */
  readonly cpuUs: number;
}

async function runBursts(
  workspace: Workspace,
  builds: readonly Servers[],
  workload: Workload,
  rounds: number,
): Promise<Outcome[]> {
  const work = workOf(workload, TIMES);
  const runs: { client: WorkClient; pids: readonly number[]; bursts: WorkFigures[] }[] = [];
  for (const { client, pids } of builds) {
    for (const fill of fillsFor(work)) await runWork(workspace, client(fill), fill, pids);
    runs.push({ client: await startWork(workspace, client(work), work, pids), pids, bursts: [] });
  }
  const runRound = async (round: number): Promise<void> => {
    for (let turn = 0; turn < runs.length; turn++) {
      const { client, bursts } = runs[(round + turn) % runs.length]!;
      bursts.push(await client.measure());
      await sleep(PAUSE_MS);
    }
  };
  const warmUpRounds = (workload.warmUpMs ?? WARM_UP_MS) / TIMES.measureMs;
  for (let round = 0; round < warmUpRounds; round++) await runRound(round);
  const beforeUs = runs.map(({ pids }) => cpuMicroseconds(pids));
  for (let round = 0; round < rounds; round++) await runRound(round);
  const outcomes = runs.map(({ pids, bursts }, at) =>
    outcomeOf(bursts.slice(warmUpRounds), cpuMicroseconds(pids) - beforeUs[at]!),
  );
  for (const { client } of runs) await client.finish();
  return outcomes;
}

function outcomeOf(bursts: readonly WorkFigures[], serversUs: number): Outcome {
  const operations = bursts.reduce((sum, burst) => sum + burst.operations, 0);
  const clientUs = bursts.reduce((sum, burst) => sum + burst.operations * burst.clientUs, 0);
  return {
    rates: bursts.map(({ rate }) => rate),
    p99sMs: bursts.map(({ p99Ms }) => p99Ms),
    cpuUs: (serversUs + clientUs) / operations,
  };
}

function rowsOf({ name }: Workload, ours: Outcome, peer: Outcome, peerName: string): Comparison[] {
  return [
    { benchmark: name, unit: "1/s", peerName, sundial: ours.rates, peer: peer.rates },
    { benchmark: "  p99 latency", unit: "ms", peerName, sundial: ours.p99sMs, peer: peer.p99sMs },
    { benchmark: "  CPU time per call", unit: "µs", peerName, sundial: [ours.cpuUs], peer: [peer.cpuUs] },
  ];
}

async function compareTimes(
  workspace: Workspace,
  others: readonly OtherBuild[],
  workloads: readonly Workload[],
  rounds: number,
): Promise<void> {
  const builds: Servers[] = [];
  for (const [at, root] of [ROOT, ...others.map((other) => other.root)].entries())
    builds.push(await startBuild(workspace, root, `${at}-`));
  const rows: Comparison[] = [];
  for (const workload of workloads) {
    console.error(`... ${workload.name}`);
    const [ours, ...theirs] = await runBursts(workspace, builds, workload, rounds);
    rows.push(...theirs.flatMap((outcome, at) => rowsOf(workload, ours!, outcome, others[at]!.name)));
  }
  console.log(`\n${formatTable(rows.map(judge))}`);
}

async function compareCounts(
  workspace: Workspace,
  others: readonly OtherBuild[],
  workloads: readonly Workload[],
): Promise<void> {
  const pairs: CountPair[][] = others.map(() => []);
  const roots = [ROOT, ...others.map((other) => other.root)];
  for (const workload of workloads) {
    console.error(`... ${workload.name}`);
    const [ours, ...theirs] = await Promise.all(
      roots.map((root) => countWorkload(workspace, root, workload)),
    );
    for (const [at, count] of theirs.entries())
      pairs[at]!.push({ name: workload.name, ours: ours!, theirs: count });
  }
  for (const [at, { name }] of others.entries()) {
    console.log(`\nCompared with ${name}:\n\n${formatCounts(pairs[at]!)}`);
    for (const pair of pairs[at]!.filter(isCostlier)) console.log(`\n${formatDifferences(pair)}`);
  }
  if (pairs.flat().some(isCostlier)) process.exitCode = 1;
}

async function compare(names: readonly string[], options: Options): Promise<void> {
  const { only, count, loads, rounds, build } = options;
  const workloads = selectWorkloads((only ?? (count ? COUNTED_BY_DEFAULT : TIMED_BY_DEFAULT)).split(","));
  if (count) requireCountable(workloads);
  const workspace = new Workspace();
  process.on("exit", () => workspace.close());
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => process.exit(1));
  const others: OtherBuild[] = [];
  for (const name of names) others.push({ name, root: await otherBuild(workspace, name) });
  if (build) await prepareSundial(workspace);
  if (loads) {
    isolateEnvironment();
    for (const other of others) if (await compareLoads(other, options)) process.exitCode = 1;
    return;
  }
  await buildWorkers(workspace);
  if (count) await compareCounts(workspace, others, workloads);
  else await compareTimes(workspace, others, workloads, rounds);
}

try {
  await new Command("npm run compare --")
    .argument("<builds...>", "released versions, git revisions, or directories with a build")
    .option(
      "--only <names>",
      `workloads or groups of the work benchmark (default: ${TIMED_BY_DEFAULT}; with --count, ${COUNTED_BY_DEFAULT})`,
    )
    .addOption(new Option("--count", "count the work per call instead of timing it").conflicts("rounds"))
    .option("--rounds <count>", "bursts for each build and workload", integerParser(1, 1_000), 12)
    .addOption(
      new Option("--loads", "find ordinary loads that the other build serves better").conflicts([
        "only",
        "count",
        "rounds",
      ]),
    )
    .option("--seed <number>", "with --loads, the first seed", integerParser(1, 2 ** 31), 1)
    .option("--minutes <count>", "with --loads, run further seeds for this time", integerParser(0, 10_000), 0)
    .addOption(
      new Option("--area <area>", "with --loads, run only this area's seeds").choices(["rpc", "store"]),
    )
    .option("--no-build", "use this checkout's dist/ as it is")
    .action(compare)
    .parseAsync();
  process.exit();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
}
