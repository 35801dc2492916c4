import { readdirSync, readFileSync } from "node:fs";
import { cpuSeconds } from "../harness/machine.ts";

/**
 * Starts to measure the CPU time of other programs. Call both functions while no benchmark is running.
 * @returns a function that returns the average number of cores that those programs have used since then
 */
export function watchOtherLoad(): () => number {
  const startMs = performance.now();
  const before = secondsByProcess();
  return () => {
    let seconds = 0;
    for (const [pid, now] of secondsByProcess()) seconds += Math.max(0, now - (before.get(pid) ?? 0));
    return (1_000 * seconds) / (performance.now() - startMs);
  };
}

/**
 * A program that has ended counts towards its parent. Kernel threads are omitted, because they work for the benchmark
 * too. So is process 1, which inherits the servers that outlive a benchmark's main process.
 */
function secondsByProcess(): Map<number, number> {
  const seconds = new Map<number, number>();
  const pids = readdirSync("/proc").map(Number);
  for (const pid of pids.filter((other) => other > 1 && other !== process.pid)) {
    try {
      const isKernelThread = readFileSync(`/proc/${pid}/cmdline`).length === 0;
      const { own, children } = cpuSeconds(pid);
      if (!isKernelThread) seconds.set(pid, own + children);
    } catch {
      // The process has just ended.
    }
  }
  return seconds;
}
