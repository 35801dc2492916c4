/**
 * Measures how much one heavy client hurts a quiet client. See "fairness" in README.md.
 *
 *     npm run bench -- fairness [LOAD …] [--seconds=8] [--without-etcd] [--root=DIRECTORY]
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { freePorts } from "../test/support/free-ports.ts";
import { type Job, type JobResult, prepareClient } from "./harness/fairness-client.ts";
import { type Contestant, SERVERS } from "./harness/kv-cluster.ts";
import { describeMachine } from "./harness/machine.ts";
import { poll } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { WARM_UP_MS } from "./harness/warm-up.ts";
import { buildWorkers, ROOT, workerArgs } from "./harness/workers.ts";
import { Workspace } from "./harness/workspace.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import type { EtcdCluster } from "./peers/etcd/etcd-cluster.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const QUIET: Job = { kind: "quiet", valueBytes: 256 };
const LOADS: readonly Job[] = [
  { kind: "ranges", concurrency: 1_000, keys: 1_000, valueBytes: 16 },
  // A listing returns no values.
  { kind: "listings", concurrency: 200, keys: 16, valueBytes: 1 << 20 },
  { kind: "watches", concurrency: 1, keys: 1_000, valueBytes: 16, watchedRanges: 64_000 },
  // etcd's limits are raised to allow these.
  { kind: "transactions", concurrency: 16, keys: 1_000, valueBytes: 2_000 },
  // Each call posts 5 MB of nested brackets to the HTTP route for transactions.
  { kind: "json", concurrency: 4 },
  // All callers compete for one lock.
  { kind: "waiters", concurrency: 3_000 },
];
/** The latency in the first seconds of a load is reported separately, because V8 is still compiling then. */
const COLD_SECONDS = 8;
/** The quiet client starts a hundred calls a second. */
const COLD_CALLS = 100 * COLD_SECONDS;
const HEAP_MIB = 256;
const PROBE_TIMEOUT_MS = 60_000;
/** By default, etcd would reject Sundial's largest transaction. */
const ETCD_LIMITS = { ETCD_MAX_TXN_OPS: "1000", ETCD_MAX_REQUEST_BYTES: String(3 << 20) };
const COLUMNS = [
  "load        ",
  "store   ",
  "servers lost",
  "elections",
  "lock",
  "failed calls",
  "p99 (ms)",
  "p99 / etcd",
  "cold p99 (ms)",
  "heavy completed",
  "heavy failed",
  "longest turn (ms)",
];

interface Measurement {
  readonly quiet: JobResult;
  readonly heavy: JobResult;
  readonly serversLost: number;
  readonly longestTurnMs?: number;
}

/** A running cluster, as the clients see it. */
interface Subject {
  readonly pids: readonly number[];
  readonly clientCommand: readonly string[];
  readonly transactionUrl: string;
}

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: "string", default: "8" },
    "without-etcd": { type: "boolean", default: false },
    root: { type: "string", default: ROOT },
  },
});
const workspace = new Workspace();

function nodeClient(target: string): string[] {
  return [process.execPath, ...workerArgs("fairness-client", [target])];
}

function isRunning(pid: number): boolean {
  return existsSync(`/proc/${pid}`);
}

async function measure({ pids, clientCommand, transactionUrl }: Subject, load: Job): Promise<Measurement> {
  const quietClient = await prepareClient(workspace, clientCommand, QUIET);
  const heavyCommand = load.kind === "json" ? nodeClient(transactionUrl) : clientCommand;
  const heavyClient = await prepareClient(workspace, heavyCommand, load);
  quietClient.start();
  heavyClient.start();
  await pause((COLD_SECONDS + Number(options.seconds)) * 1_000);
  const [quiet, heavy] = await Promise.all([quietClient.finish(), heavyClient.finish()]);
  return { quiet, heavy, serversLost: pids.filter((pid) => !isRunning(pid)).length };
}

/** Returns a server's longest turn since the previous call, or NaN if the server has exited. */
function takeLongestTurn(pid: number): Promise<number> {
  const path = join(workspace.directory, `turn-${pid}`);
  rmSync(path, { force: true });
  if (isRunning(pid)) process.kill(pid, "SIGUSR2");
  return poll("the longest turn", PROBE_TIMEOUT_MS, async () => {
    if (!isRunning(pid)) return Number.NaN;
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    return text === "" ? undefined : Number(text);
  });
}

/** Sets environment variables for the processes that `start` creates. */
async function withEnvironment<T>(variables: Record<string, string>, start: () => Promise<T>): Promise<T> {
  // Change the variables themselves, because Node.js 24 does not pass a replaced `process.env` to child processes.
  const original = { ...process.env };
  Object.assign(process.env, variables);
  try {
    return await start();
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
    Object.assign(process.env, original);
  }
}

/** Waits until the previous cluster's data is on disk, because writing it back would delay the next cluster's syncs. */
async function settleDisk(): Promise<void> {
  await runProgram(workspace, "sync", []);
}

async function measureSundial(load: Job): Promise<Measurement> {
  await settleDisk();
  const httpPorts = await freePorts(SERVERS);
  const flags = (server: number): string[] => [`--http=${httpPorts[server]}`, "--http-data"];
  const probe = pathToFileURL(workerArgs("turn-probe", [])[0]!);
  // In a small heap, Sundial would refuse most of the watches, and so do less work than etcd.
  const heap = load.kind === "watches" ? "" : `--max-old-space-size=${HEAP_MIB}`;
  const cluster = await withEnvironment({ NODE_OPTIONS: `${heap} --import=${probe}` }, () =>
    SundialCluster.start(workspace, { root: resolve(options.root), flags }),
  );
  await pause(WARM_UP_MS);
  const { pids } = cluster;
  const leader = await cluster.leader();
  const addresses = cluster.addresses.split(",");
  const clientCommand = nodeClient([...addresses.slice(leader), ...addresses.slice(0, leader)].join());
  const transactionUrl = `http://127.0.0.1:${httpPorts[leader]}/v1/txn`;
  await Promise.all(pids.map(takeLongestTurn));
  const measurement = await measure({ pids, clientCommand, transactionUrl }, load);
  const turnsMs = await Promise.all(pids.map(takeLongestTurn));
  await cluster.stop();
  return { ...measurement, longestTurnMs: Math.max(...turnsMs) };
}

async function measureEtcd(etcd: Contestant<EtcdCluster>, load: Job): Promise<Measurement> {
  await settleDisk();
  const cluster = await withEnvironment(ETCD_LIMITS, () => etcd.start());
  const leader = cluster.addresses.split(",")[await cluster.leader()]!;
  const clientCommand = cluster.worker(leader, "fairness");
  const transactionUrl = `http://${leader}/v3/kv/txn`;
  const measurement = await measure({ pids: cluster.pids, clientCommand, transactionUrl }, load);
  await cluster.stop();
  return measurement;
}

function p99Ms({ quiet }: Measurement, firstCall: number = COLD_CALLS, endCall?: number): number {
  const sorted = (quiet.latenciesMs ?? []).slice(firstCall, endCall).sort((a, b) => a - b);
  return sorted[Math.ceil(sorted.length * 0.99) - 1] ?? Number.NaN;
}

function printRow(load: Job, store: string, measurement: Measurement, etcd?: Measurement): void {
  const { quiet, heavy, serversLost, longestTurnMs } = measurement;
  // A store that refuses calls has done less work.
  const isComparison = etcd !== undefined && heavy.failed + etcd.heavy.failed === 0;
  const cells = [
    load.kind,
    store,
    serversLost,
    quiet.elections,
    quiet.lostLock ? "LOST" : "held",
    `${quiet.failed} of ${quiet.failed + quiet.completed}`,
    p99Ms(measurement).toFixed(1),
    isComparison ? (p99Ms(measurement) / p99Ms(etcd)).toFixed(2) : undefined,
    p99Ms(measurement, 0, COLD_CALLS).toFixed(1),
    heavy.completed,
    heavy.failed,
    longestTurnMs?.toFixed(0),
  ];
  const padded = cells.map((cell, column) => String(cell ?? "-").padEnd(COLUMNS[column]!.length));
  console.log(`| ${padded.join(" | ")} |`);
}

function loadNamed(name: string): Job {
  const load = LOADS.find(({ kind }) => kind === name);
  if (load !== undefined) return load;
  throw new Error(`unknown load "${name}"; choose from ${LOADS.map(({ kind }) => kind).join(", ")}`);
}

async function main(): Promise<void> {
  process.on("exit", () => workspace.close());
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
  if (!(Number(options.seconds) > 0)) throw new Error(`--seconds must be positive; got ${options.seconds}`);
  const loads = names.length === 0 ? LOADS : names.map(loadNamed);
  const etcd = options["without-etcd"] ? undefined : await prepareEtcd(workspace);
  if (typeof etcd === "string") throw new Error(`use --without-etcd, or install ${etcd}`);
  await buildWorkers(workspace);
  console.log(`| ${COLUMNS.join(" | ")} |`);
  console.log(`| ${COLUMNS.map((title) => "-".repeat(title.length)).join(" | ")} |`);
  for (const load of loads) {
    const ours = await measureSundial(load);
    const theirs = etcd && (await measureEtcd(etcd, load));
    printRow(load, "Sundial", ours, theirs);
    if (etcd && theirs) printRow(load, etcd.name, theirs);
  }
  console.log(`\n${describeMachine().join("\n")}`);
}

await main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
});
