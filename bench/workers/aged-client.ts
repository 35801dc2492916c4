/** Sundial's client for the `aged` part. Its arguments are the servers and an `AgedJob`. */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createHistogram } from "node:perf_hooks";
import { KvClient } from "../../src/kv/index.ts";
import { type AgedJob, type AgedResult, TTL_MS, WRITERS } from "../aged/plan.ts";
import { runOpenLoop } from "./open-loop.ts";

const BULK_WRITERS = 4;
const TIMEOUT_MS = 60_000;
const MICROSECONDS_PER_MS = 1_000;

const job: AgedJob = JSON.parse(process.argv[3]!);
const kv = new KvClient({ servers: process.argv[2]!.split(","), timeoutMs: TIMEOUT_MS });
const value = Buffer.alloc(job.valueBytes, "v");
const latencies = createHistogram();
const progress = { nextNumber: job.firstNumber, completed: 0, failed: 0, lastError: "" };

function keyOf(number: number): string {
  return `aged/${number}`;
}

/** Returns the key of the next put, and the key that leaves the queue for it. */
function nextKeys(): { readonly key: string; readonly oldest?: string } {
  const number = progress.nextNumber++;
  if (job.kind === "seed" || job.pattern === "expire") return { key: keyOf(number) };
  if (job.pattern === "queue") return { key: keyOf(number), oldest: keyOf(number - job.keys) };
  return { key: keyOf(randomInt(job.keys)) };
}

async function put(): Promise<void> {
  const { key, oldest } = nextKeys();
  await (job.pattern === "expire" ? kv.put(key, value, { ttlMs: TTL_MS }) : kv.put(key, value));
  if (oldest !== undefined) await kv.delete(oldest);
}

async function get(): Promise<void> {
  await kv.get(keyOf(job.pattern === "overwrite" ? randomInt(job.keys) : progress.nextNumber - WRITERS));
}

async function putBatch(): Promise<void> {
  const lease = job.pattern === "expire" ? await kv.leases.grant(TTL_MS, { keepAlive: false }) : undefined;
  const txn = kv.txn();
  for (let count = 0; count < job.batchKeys; count++) {
    const { key, oldest } = nextKeys();
    txn.put(key, value, { lease });
    if (oldest !== undefined) txn.delete(oldest);
  }
  await txn.commit();
}

async function attempt(call: () => Promise<void>): Promise<void> {
  try {
    await call();
    progress.completed += 1;
  } catch (error) {
    progress.failed += 1;
    progress.lastError = String(error);
  }
}

function noteLatency(ms: number): void {
  latencies.record(Math.floor(ms * MICROSECONDS_PER_MS) + 1);
}

async function inLoops(loops: number, goesOn: () => boolean, call: () => Promise<void>): Promise<void> {
  const loop = async (): Promise<void> => {
    while (goesOn()) {
      const beganMs = performance.now();
      await attempt(call);
      noteLatency(performance.now() - beganMs);
    }
  };
  await Promise.all(Array.from({ length: loops }, loop));
}

const hasInput = (): boolean => !process.stdin.readableEnded;

const JOBS: Record<AgedJob["kind"], () => Promise<void>> = {
  seed: () => inLoops(BULK_WRITERS, () => progress.nextNumber < job.keys, putBatch),
  bulk: () => inLoops(BULK_WRITERS, hasInput, putBatch),
  writers: () => inLoops(WRITERS, hasInput, put),
  async steady() {
    const calls = await runOpenLoop(job.warmUpMs + job.steadyMs, (number) =>
      attempt(number % 2 === 0 ? put : get),
    );
    for (const { finishedMs } of calls.slice(job.warmUpMs)) noteLatency(finishedMs);
  },
};

await get();
console.log("ready");
await once(process.stdin, "data");
const startMs = performance.now();
await JOBS[job.kind]();
const result: AgedResult = {
  ...progress,
  seconds: (performance.now() - startMs) / 1_000,
  medianMs: latencies.percentile(50) / MICROSECONDS_PER_MS,
  p99Ms: latencies.percentile(99) / MICROSECONDS_PER_MS,
  p999Ms: latencies.percentile(99.9) / MICROSECONDS_PER_MS,
  slowestMs: latencies.max / MICROSECONDS_PER_MS,
};
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
