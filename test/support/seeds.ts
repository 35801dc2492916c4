/** The seeds of the random searches. They are fixed, so that the source tree alone decides what a run tests. */
import { IS_ALL } from "./variants.ts";

/** The number from which all seeds derive. `npm test -- --all` draws a new one, and `SUNDIAL_SEED=N` repeats it. */
export const SEED: number = Number(process.env["SUNDIAL_SEED"] || 1);

if (!Number.isSafeInteger(SEED) || SEED < 0)
  throw new Error(`SUNDIAL_SEED must be a whole number; got ${process.env["SUNDIAL_SEED"]}`);

/** The length of a random series. `--all` makes it four times as long. */
export function drawn(count: number): number {
  return IS_ALL ? 4 * count : count;
}

/** The first of `count` consecutive seeds, which no other value of `SEED` uses. */
export function firstSeed(count: number): number {
  return SEED * count + 1;
}
