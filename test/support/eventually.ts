/** How long to wait for a condition. It is generous, because the machine may be busy. */
const PATIENCE_MS = 60_000;
/** The pauses grow, because polling takes CPU time from the programs under test. */
const PAUSE_MS = 10;
const PAUSE_MAX_MS = 80;

/** Ends a wait at once, because its condition can no longer become true. */
export class HopelessError extends Error {
  override readonly name: string = "HopelessError";
}

/**
 * Calls `ask` until it returns something other than `undefined` or `false`. It also retries after a rejection.
 * @throws HopelessError if `ask` throws it
 * @throws Error if the time runs out, with the last rejection as its cause
 */
export async function eventually<T>(
  what: string,
  ask: () => Promise<T | undefined> | T | undefined,
  patienceMs: number = PATIENCE_MS,
): Promise<T> {
  const giveUpMs = performance.now() + patienceMs;
  let tries = 0;
  let cause: unknown;
  do {
    try {
      const answer = await ask();
      if (answer !== undefined && answer !== false) return answer;
      cause = undefined;
    } catch (error) {
      if (error instanceof HopelessError) throw error;
      cause = error;
    }
    await new Promise((resolve) => setTimeout(resolve, Math.min(PAUSE_MAX_MS, PAUSE_MS * ++tries)));
  } while (performance.now() < giveUpMs);
  throw new Error(`waited in vain: ${what}`, { cause });
}
