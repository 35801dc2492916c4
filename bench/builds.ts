/**
 * Whether a change makes puts, gets and restarts cheaper: `npx tsx bench/builds.ts DIRECTORY DIRECTORY… [ROUNDS]`.
 *
 * Each directory holds `bin/`, `dist/` and `node_modules/` of one build. All clusters run all the time, and short
 * loads go to them in turns, so that a machine that is slower in one minute than in the next is so for all. Prints
 * medians; processor time is of all processes together, in microseconds a call, and its ratio to that of the first build
 * in the same round. Differences of less than three in a hundred are chance.
 */
import { resolve } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Load, SERVERS } from "./harness/kv-cluster.ts";
import { cpuSeconds } from "./harness/machine.ts";
import { median } from "./harness/median.ts";
import { Workspace } from "./harness/workspace.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const SOME: Load = { operation: "put", clients: 64, connections: 8, total: 60_000, target: "leader" };
const MANY: Load = { operation: "put", clients: 1000, connections: 100, total: 150_000, target: "leader" };
const GETS = [SOME, MANY].map((load): Load => ({ ...load, operation: "get", total: 2 * load.total }));
const LOADS = [SOME, MANY, ...GETS];
const WARM_UP = [SOME, MANY, MANY, ...GETS];
const DEFAULT_ROUNDS = 8;
const RESTART_LOOK_MS = 10;

interface Build {
  readonly label: string;
  readonly cluster: SundialCluster;
}

interface Figures {
  readonly opsPerSecond: number;
  readonly p99Ms: number;
  readonly clientUs: number;
  readonly leaderUs: number;
  /** The mean of the two. */
  readonly followerUs: number;
}

async function measure(cluster: SundialCluster, load: Load): Promise<Figures> {
  const before = cluster.cpuSeconds();
  const clientBefore = cpuSeconds("self").children;
  const { opsPerSecond, p99Ms } = await cluster.load(load);
  const perCall = (seconds: number): number => (seconds * 1e6) / load.total;
  const servers = cluster.cpuSeconds().map((seconds, i) => perCall(seconds - before[i]!));
  const [leaderUs = 0, ...followers] = servers.sort((a, b) => b - a);
  const followerUs = followers.reduce((sum, us) => sum + us, 0) / followers.length;
  return {
    opsPerSecond,
    p99Ms,
    clientUs: perCall(cpuSeconds("self").children - clientBefore),
    leaderUs,
    followerUs,
  };
}

function allUs({ clientUs, leaderUs, followerUs }: Figures): number {
  return clientUs + leaderUs + 2 * followerUs;
}

function report(label: string, load: Load, figures: readonly Figures[], first: readonly Figures[]): string {
  const of = (pick: (figure: Figures) => number): number => median(figures.map(pick))!;
  const ratio = median(figures.map((figure, round) => allUs(figure) / allUs(first[round]!)))!;
  const parts = [
    `${Math.round(of((figure) => figure.opsPerSecond))} ${load.operation}s/s`,
    `p99 ${of((figure) => figure.p99Ms).toFixed(1)} ms`,
    `client ${of((figure) => figure.clientUs).toFixed(1)}`,
    `leader ${of((figure) => figure.leaderUs).toFixed(1)}`,
    `follower ${of((figure) => figure.followerUs).toFixed(1)}`,
    `all ${of(allUs).toFixed(1)} µs`,
    ...(figures === first ? [] : [`${ratio.toFixed(2)} of A`]),
  ];
  return `${label}, ${load.clients} clients: ${parts.join(", ")}`;
}

/** Of a follower, with all that the loads have written, until it knows the leader. */
async function restartMs(cluster: SundialCluster): Promise<number> {
  const follower = ((await cluster.leader()) + 1) % SERVERS;
  await cluster.end(follower, "SIGTERM");
  const beganMs = performance.now();
  cluster.restart(follower);
  while (!(await cluster.isServing(follower))) await setTimeout(RESTART_LOOK_MS);
  return performance.now() - beganMs;
}

async function compareRestarts(builds: readonly Build[], rounds: number): Promise<void> {
  const times = builds.map((): number[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [at, { cluster }] of builds.entries()) times[at]!.push(await restartMs(cluster));
  for (const [at, { label }] of builds.entries()) {
    const ratio = median(times[at]!.map((ms, round) => ms / times[0]![round]!))!;
    const relative = at === 0 ? "" : `, ${ratio.toFixed(2)} of A`;
    console.log(`${label}, restart: ${Math.round(median(times[at]!)!)} ms${relative}`);
  }
}

async function main(): Promise<void> {
  const directories = process.argv.slice(2);
  const rounds = /^\d+$/.test(directories.at(-1) ?? "") ? Number(directories.pop()) : DEFAULT_ROUNDS;
  if (directories.length < 2) throw new Error("usage: bench/builds.ts DIRECTORY DIRECTORY… [ROUNDS]");
  const workspace = new Workspace();
  process.on("exit", () => workspace.close());
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
  const builds: Build[] = [];
  for (const [at, directory] of directories.entries()) {
    const label = String.fromCharCode("A".charCodeAt(0) + at);
    builds.push({ label, cluster: await SundialCluster.start(workspace, resolve(directory), `${label}-`) });
  }
  for (const { cluster } of builds) for (const load of WARM_UP) await cluster.load(load);
  const keyOf = (label: string, load: Load): string => `${label} ${LOADS.indexOf(load)}`;
  const figures = new Map<string, Figures[]>();
  for (let round = 0; round < rounds; round++) {
    for (const load of LOADS) {
      for (const { label, cluster } of round % 2 === 0 ? builds : [...builds].reverse()) {
        const key = keyOf(label, load);
        figures.set(key, [...(figures.get(key) ?? []), await measure(cluster, load)]);
      }
    }
  }
  for (const load of LOADS)
    for (const { label } of builds)
      console.log(report(label, load, figures.get(keyOf(label, load))!, figures.get(keyOf("A", load))!));
  await compareRestarts(builds, rounds);
  process.exit(0);
}

try {
  await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
}
