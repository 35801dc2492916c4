import type { Random } from "./ports.ts";

const IDENTIFIER_RANGE = 2 ** 53;

/** Returns a random factor from `1 - part` to 1. */
export function shortenedAtRandom(random: Pick<Random, "identifier">, part: number): number {
  return 1 - (part * random.identifier()) / IDENTIFIER_RANGE;
}
