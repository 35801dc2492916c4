/** So long a condition may take that has to come true, on a machine that is busy with other things. */
const PATIENCE_MS = 60_000;
/** Pauses grow: asking takes processor time from those who are to bring the answer about. */
const PAUSE_MS = 10;
const PAUSE_MAX_MS = 80;

/** What is asked for will never be: `eventually` asks no more. */
export class HopelessError extends Error {
  override readonly name: string = "HopelessError";
}

/**
 * Asks again and again until there is an answer. A rejection counts as no answer yet.
 * @throws HopelessError as it came
 * @throws Error when none comes, with the last rejection as its cause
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
      if (answer !== undefined) return answer;
      cause = undefined;
    } catch (error) {
      if (error instanceof HopelessError) throw error;
      cause = error;
    }
    await new Promise((resolve) => setTimeout(resolve, Math.min(PAUSE_MAX_MS, PAUSE_MS * ++tries)));
  } while (performance.now() < giveUpMs);
  throw new Error(`waited in vain: ${what}`, { cause });
}
