import { availableParallelism, cpus } from "node:os";

/** The processors that files share. */
export interface Processors {
  readonly count: number;
  /** Resolves after a moment with how many of them had nothing to do in it, on average. */
  idle(): Promise<number>;
}

const LOOK_MS = 100;
/** Less than this is the gap between two programs, not room for a third. */
const IDLE_MIN = 0.15;
/** Where a quota and not the processors is the limit, they always look idle. */
const JOBS_PER_PROCESSOR_MAX = 4;

/**
 * Starts the jobs in their order: one for each processor, and another whenever a processor is idle, since many
 * tests wait for timers or the disk. More than that would push each other out of the caches.
 */
export async function runAll(
  jobs: readonly (() => Promise<void>)[],
  processors: Processors = THIS_MACHINE,
): Promise<void> {
  const running = new Set<Promise<void>>();
  let look: Promise<number> | undefined;
  for (const job of jobs) {
    while (running.size >= processors.count) {
      look ??= processors.idle();
      const idle = await Promise.race([look, ...running]);
      if (typeof idle !== "number") continue;
      look = undefined;
      if (idle >= IDLE_MIN && running.size < JOBS_PER_PROCESSOR_MAX * processors.count) break;
    }
    const started: Promise<void> = job().then(() => void running.delete(started));
    running.add(started);
  }
  await Promise.all(running);
}

const THIS_MACHINE: Processors = {
  count: availableParallelism(),
  async idle() {
    const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
    const [before, beganMs] = [idleMs(), performance.now()];
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    return (idleMs() - before) / (performance.now() - beganMs);
  },
};
