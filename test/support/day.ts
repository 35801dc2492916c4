const DAY_MS = 86_400_000;

/**
 * The day that seeds are drawn from: each day's tests play others, all tests of a day the same ones. The runner prints it, and
 * `SUNDIAL_DAY=n` plays those of another day again.
 */
export const DAY: number = Number(process.env["SUNDIAL_DAY"] ?? Math.floor(Date.now() / DAY_MS));

/** `npm test -- --all`: nothing is left to other days. */
const IS_ALL = process.env["SUNDIAL_ALL"] === "1";

/**
 * Today's share of cases that take turns: variants of one fault with real processes, and tests of the tests themselves.
 * @param days  within so many each case has its turn. Default: one case a day
 */
export function inTurn<const T>(all: readonly T[], days: number = all.length): T[] {
  return all.filter((_, at) => IS_ALL || at % days === DAY % days);
}

/** How many cases a series draws from the seeds of the day. `--all` draws four times as many. */
export function drawn(count: number): number {
  return IS_ALL ? 4 * count : count;
}

/** The first of so many seeds that no other day has. */
export function firstSeedOfTheDay(count: number): number {
  return DAY * count + 1;
}
