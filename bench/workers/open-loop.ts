/** Starts calls on a fixed schedule, whether or not earlier calls have finished. */
import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import type { CallTiming } from "../harness/work.ts";

const INTERVAL_MS = 1;

/** All threads share this clock. */
function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Starts a call every millisecond, and measures each call from its scheduled time. */
export async function runOpenLoop(
  durationMs: number,
  call: (index: number) => Promise<void>,
): Promise<CallTiming[]> {
  const timings: Promise<CallTiming>[] = [];
  const pacer = new Worker(new URL(import.meta.url), { workerData: durationMs });
  pacer.on("message", (scheduledMs: number) => {
    const startedMs = nowMs() - scheduledMs;
    timings.push(call(timings.length).then(() => ({ startedMs, finishedMs: nowMs() - scheduledMs })));
  });
  await once(pacer, "exit");
  return Promise.all(timings);
}

/** Runs in its own thread, because timers are up to a millisecond late, which is longer than most calls take. */
function pace(durationMs: number): void {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  const firstMs = nowMs();
  for (let offsetMs = 0; offsetMs < durationMs; offsetMs += INTERVAL_MS) {
    const scheduledMs = firstMs + offsetMs;
    while (nowMs() < scheduledMs) Atomics.wait(neverNotified, 0, 0, scheduledMs - nowMs());
    parentPort!.postMessage(scheduledMs);
  }
}

if (!isMainThread) pace(workerData as number);
