/** Runs an `OverloadPlan` with one client: `overload.js SERVERS JSON`. */
import { setTimeout as sleep } from "node:timers/promises";
import { KvClient, KvUnavailableError, KvUncertainError } from "../../src/kv/index.ts";
import { KEY_SPACE, VALUE_BYTES } from "../harness/kv-cluster.ts";
import type { OverloadPlan, OverloadResult, OverloadWorkload } from "../harness/overload-plan.ts";

/** The arrival rate of the burst, as a multiple of the peak throughput. */
const BURST_FACTOR = 2;
/** A throughput that has risen by more than this factor shows that the code is still warming up. */
const WARMING_FACTOR = 1.02;
const ARRIVAL_INTERVAL_MS = 10;
/** If the backlog has not drained after this multiple of the burst's duration, the steady load resumes beside it. */
const DRAIN_LIMIT_FACTOR = 5;

interface Workload {
  /** The number of concurrent operations that reaches the peak throughput. */
  readonly concurrency: number;
  run(serial: number): Promise<unknown>;
}

const plan = JSON.parse(process.argv[3]!) as OverloadPlan;
const kv = new KvClient({ servers: process.argv[2]!.split(","), timeoutMs: plan.timeoutMs });
const value = Buffer.alloc(VALUE_BYTES);
const missedChange = await kv.put("watched", value);

function increment(): Promise<void> {
  return kv.update(async (tx) => {
    const pair = await tx.get("counter");
    tx.put("counter", String(Number(pair?.value ?? 0) + 1));
  });
}

/** Resumes a watch, and waits for the change that it has missed. */
async function reconnectWatcher(): Promise<void> {
  for await (const _ of kv.watch({ key: "watched", from: missedChange.revision })) return;
}

const WORKLOADS: Readonly<Record<OverloadWorkload, Workload>> = {
  puts: { concurrency: 1_000, run: (serial) => kv.put(`keys/${serial % KEY_SPACE}`, value) },
  updates: { concurrency: 8, run: increment },
  "one-lock": { concurrency: 8, run: () => kv.withLock("lock", async () => {}) },
  "many-locks": { concurrency: 500, run: (serial) => kv.withLock(`locks/${serial}`, async () => {}) },
  watchers: { concurrency: 500, run: reconnectWatcher },
};

const workload = WORKLOADS[plan.workload];
const counts = { started: 0, succeeded: 0, failed: 0 };

async function runOperation(): Promise<void> {
  try {
    await workload.run(counts.started++);
    counts.succeeded += 1;
  } catch (error) {
    if (!(error instanceof KvUnavailableError || error instanceof KvUncertainError)) throw error;
    counts.failed += 1;
  }
}

async function throughputDuring(phase: () => Promise<unknown>): Promise<number> {
  const { succeeded } = counts;
  const startMs = performance.now();
  await phase();
  return ((counts.succeeded - succeeded) * 1_000) / (performance.now() - startMs);
}

async function steadyLoad(): Promise<void> {
  const endMs = performance.now() + plan.steadyMs;
  const loop = async (): Promise<void> => {
    while (performance.now() < endMs) await runOperation();
  };
  const loops = Array.from({ length: workload.concurrency }, loop);
  // A client that stays jammed must not keep the benchmark from ending.
  await Promise.race([Promise.all(loops), sleep(plan.steadyMs + plan.timeoutMs)]);
}

/** Starts operations at a fixed rate, whether or not earlier operations have ended, and waits for the backlog. */
async function burst(perSecond: number): Promise<void> {
  const { started } = counts;
  const startMs = performance.now();
  for (let elapsedMs = 0; elapsedMs < plan.burstMs;) {
    await sleep(ARRIVAL_INTERVAL_MS);
    elapsedMs = Math.min(performance.now() - startMs, plan.burstMs);
    while (counts.started - started < (perSecond * elapsedMs) / 1_000) void runOperation();
  }
  const endMs = performance.now() + DRAIN_LIMIT_FACTOR * plan.burstMs;
  while (counts.succeeded + counts.failed < counts.started && performance.now() < endMs)
    await sleep(ARRIVAL_INTERVAL_MS);
}

/** Repeats the steady load until the client and the servers are warm, and returns the best throughput. */
async function peakThroughput(): Promise<number> {
  let best = 0;
  for (;;) {
    const throughput = await throughputDuring(steadyLoad);
    if (throughput <= best * WARMING_FACTOR) return Math.max(best, throughput);
    best = throughput;
  }
}

const peak = await peakThroughput();
if (peak === 0)
  throw new Error(`no operation has succeeded within ${plan.timeoutMs} ms, even before the burst`);
const before = { ...counts };
const during = await throughputDuring(() => burst(BURST_FACTOR * peak));
const failedShare = (counts.failed - before.failed) / (counts.started - before.started);
const result: OverloadResult = { peak, during, failedShare, after: await throughputDuring(steadyLoad) };
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit());
