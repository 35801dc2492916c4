/** Runs three servers and a client of one build in this process, and prints `CountTotals`: `worker.js PLAN_AS_JSON`. */
import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import v8 from "node:v8";
import type * as Server from "../../src/cli/kv-server/program.ts";
import type * as Sundial from "../../src/kv/index.ts";
import { WorkRunner } from "../workers/work-runner.ts";
import { LockStep } from "./lock-step.ts";
import type { CountPlan, CountTotals } from "./plan.ts";

/** The pause after a series of calls, in which the servers finish the checkpoints and compactions that it has caused. */
const SETTLE_MS = 2_200;
/** The virtual time at which the calls begin. By then the cluster has elected a leader. */
const START_MS = 3_000;

const { root, directory, ports, fills, work, calls } = JSON.parse(process.argv[2]!) as CountPlan;

function load<T>(path: string): Promise<T> {
  return import(pathToFileURL(join(root, "dist", path)).href);
}

/** Starts the servers as `bin/kv_server` does, and returns the leader's address. */
async function startCluster(): Promise<string> {
  const { runServer } = await load<typeof Server>("cli/kv-server/program.js");
  const { KvClient } = await load<typeof Sundial>("kv/index.js");
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  for (const [at, address] of addresses.entries()) {
    await runServer([
      process.execPath,
      "kv_server",
      `--id=${at + 1}`,
      `--port=${ports[at]}`,
      `--advertise=${address}`,
      `--peers=${addresses.filter((other) => other !== address).join()}`,
      `--data-dir=${join(directory, `server-${at + 1}`)}`,
    ]);
  }
  await lockStep.idle(START_MS - performance.now());
  const kv = new KvClient({ servers: addresses });
  const [report] = await kv.status();
  await kv.close();
  const leader = report?.up ? addresses[report.status.leader - 1] : undefined;
  if (leader === undefined) throw new Error("the cluster has not elected a leader");
  return leader;
}

/** Returns a function that reports the bytes allocated on V8's heap since this call. */
function meterAllocation(): () => number {
  const profiler = new v8.GCProfiler();
  profiler.start();
  const beforeBytes = v8.getHeapStatistics().used_heap_size;
  return () => {
    let bytes = v8.getHeapStatistics().used_heap_size - beforeBytes;
    for (const { beforeGC, afterGC } of profiler.stop().statistics)
      bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
    return bytes;
  };
}

/** Returns the bytes that this process has written to files and sockets. */
function writtenBytes(): number {
  return Number(/^wchar: (\d+)$/m.exec(readFileSync("/proc/self/io", "utf8"))![1]);
}

async function runAndSettle(runner: WorkRunner): Promise<void> {
  await runner.runCalls(calls);
  await lockStep.idle(SETTLE_MS);
}

async function count(runner: WorkRunner): Promise<CountTotals> {
  // Taking the coverage resets V8's counters.
  await inspector.post("Profiler.takePreciseCoverage");
  const writtenBeforeBytes = writtenBytes();
  const allocated = meterAllocation();
  await runAndSettle(runner);
  const allocatedBytes = allocated();
  const writtenAfterBytes = writtenBytes();
  const { result } = await inspector.post("Profiler.takePreciseCoverage");
  return { coverage: result, allocatedBytes, writtenBytes: writtenAfterBytes - writtenBeforeBytes };
}

// The count relies on the V8 flags that this process was started with, so the servers must not change them.
Object.assign(v8, { setFlagsFromString: () => {} });
syncBuiltinESMExports();
const inspector = new Session();
inspector.connect();
await inspector.post("Profiler.enable");
await inspector.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
const lockStep = new LockStep(directory);

const leader = await startCluster();
for (const fill of fills) await (await WorkRunner.start(root, [leader], fill)).runFor(0);
const runner = await WorkRunner.start(root, [leader], work);
await runAndSettle(runner);
const totals = await count(runner);
await runner.checkWrites();
process.stdout.write(JSON.stringify(totals), () => process.exit(0));
