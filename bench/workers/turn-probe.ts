/**
 * Preloaded into a server to measure its longest turn of the event loop, in CPU time of the main thread. On SIGUSR2,
 * it writes the maximum since the previous signal to `turn-PID` in the working directory.
 *
 * It samples Linux's counter from a timer, so the result is accurate to one sample period plus one scheduler tick.
 */
import { openSync, readSync, writeFileSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

const SAMPLE_MS = 2;

if (isMainThread) {
  const file = openSync("/proc/thread-self/schedstat", "r");
  const buffer = Buffer.alloc(64);
  const cpuMs = (): number => {
    const length = readSync(file, buffer, 0, buffer.length, 0);
    return Number.parseInt(buffer.toString("latin1", 0, length), 10) / 1e6;
  };
  let previousMs = cpuMs();
  let longestMs = 0;
  const sample = (): void => {
    const nowMs = cpuMs();
    longestMs = Math.max(longestMs, nowMs - previousMs);
    previousMs = nowMs;
  };
  setInterval(sample, SAMPLE_MS).unref();
  process.on("SIGUSR2", () => {
    sample();
    writeFileSync(`turn-${process.pid}`, String(longestMs));
    longestMs = 0;
  });
}
