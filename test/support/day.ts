const DAY_MS = 86_400_000;

/**
 * The day that seeds are drawn from: each day's tests play others, all tests of a day the same ones. The runner prints it, and
 * `SUNDIAL_DAY=n` plays those of another day again.
 */
export const DAY: number = Number(process.env["SUNDIAL_DAY"] ?? Math.floor(Date.now() / DAY_MS));

/**
 * The number that decides whose turn it is. The runner sets it to the number of commits, and prints it. `SUNDIAL_TURN=n`
 * repeats another turn.
 */
const TURN = Number(process.env["SUNDIAL_TURN"] ?? DAY);

/** `npm test -- --all`: nothing is left to other turns. */
const IS_ALL = process.env["SUNDIAL_ALL"] === "1";

/**
 * This commit's share of cases that take turns: variants of one test with real processes, and tests of the tests themselves.
 * @param turns  each case runs once in so many consecutive commits. Default: one case for each commit
 */
export function inTurn<const T>(all: readonly T[], turns: number = all.length): T[] {
  return all.filter((_, at) => IS_ALL || at % turns === TURN % turns);
}

/** How many cases a series draws from the seeds of the day. `--all` draws four times as many. */
export function drawn(count: number): number {
  return IS_ALL ? 4 * count : count;
}

/** The first of so many seeds that no other day has. */
export function firstSeedOfTheDay(count: number): number {
  return DAY * count + 1;
}
