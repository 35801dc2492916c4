/** How many of `members` servers are a majority. */
export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1;
}

/**
 * The largest value that a majority has reached.
 * @param values  one value per voter. The array is sorted in place.
 */
export function reachedByMajority(values: number[]): number {
  return values.sort((a, b) => b - a)[majorityOf(values.length) - 1]!;
}
