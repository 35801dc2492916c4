export interface PoolOptions {
  readonly count: number;
  readonly concurrency: number;
  /** No further job starts once this returns true. */
  readonly shouldStop?: () => boolean;
}

/** Runs numbered jobs, a limited number at a time. After a job has failed, no further job starts. */
export async function runPool(options: PoolOptions, job: (index: number) => Promise<unknown>): Promise<void> {
  const { count, concurrency, shouldStop } = options;
  let next = 0;
  const work = async (): Promise<void> => {
    try {
      while (next < count && shouldStop?.() !== true) await job(next++);
    } catch (error) {
      next = count;
      throw error;
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}

/** Returns a function that returns true once this time has passed. */
export function timeLimit(limitMs: number): () => boolean {
  const endMs = performance.now() + limitMs;
  return () => performance.now() > endMs;
}

/** Waits for `work`, but not longer than `limitMs`. The work itself continues. */
export async function waitAtMost(limitMs: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise((resolve) => {
    timer = setTimeout(resolve, limitMs);
  });
  await Promise.race([work, timeout]).finally(() => clearTimeout(timer));
}
