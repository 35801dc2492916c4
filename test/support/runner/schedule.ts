import { availableParallelism, cpus, totalmem } from "node:os";

/** The processors and the memory that files share. */
export interface Machine {
  readonly processors: number;
  readonly memoryBytes: number;
  /** Resolves after a moment with how many processors had nothing to do in it, on average. */
  idle(): Promise<number>;
}

const LOOK_MS = 100;
/** Less than this is the gap between two programs, not room for a third. */
const IDLE_MIN = 0.15;
/** Where a quota and not the processors is the limit, they always look idle. */
const JOBS_PER_PROCESSOR_MAX = 4;
/** The memory of the runner and its bundler. */
const RUNNER_BYTES = 512 * 2 ** 20;
/** The memory of a large job, with the programs that it starts. */
const JOB_BYTES = 512 * 2 ** 20;

/**
 * Starts the jobs in their order: one for each processor, and another whenever a processor is idle, since many
 * tests wait for timers or the disk. More than that would push each other out of the caches. No more jobs run than
 * fit the memory.
 */
export async function runAll(jobs: readonly (() => Promise<void>)[], machine: Machine): Promise<void> {
  const fitting = Math.max(1, Math.floor((machine.memoryBytes - RUNNER_BYTES) / JOB_BYTES));
  const jobsMax = Math.min(fitting, JOBS_PER_PROCESSOR_MAX * machine.processors);
  const running = new Set<Promise<void>>();
  let look: Promise<number> | undefined;
  for (const job of jobs) {
    while (running.size >= Math.min(machine.processors, jobsMax)) {
      look ??= machine.idle();
      const idle = await Promise.race([look, ...running]);
      if (typeof idle !== "number") continue;
      look = undefined;
      if (idle >= IDLE_MIN && running.size < jobsMax) break;
    }
    const started: Promise<void> = job().then(() => void running.delete(started));
    running.add(started);
  }
  await Promise.all(running);
}

/** @param budgetBytes  the most memory to use, even if the machine or its container has more */
export function thisMachine(budgetBytes: number): Machine {
  return {
    processors: availableParallelism(),
    memoryBytes: Math.min(budgetBytes, totalmem(), process.constrainedMemory() || Infinity),
    async idle() {
      const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
      const [before, beganMs] = [idleMs(), performance.now()];
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
      return (idleMs() - before) / (performance.now() - beganMs);
    },
  };
}
