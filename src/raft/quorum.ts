/** How many of `members` servers are a majority. */
export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1;
}

/**
 * The largest value that a majority has reached.
 * @param values  one value per voter. The array is sorted in place.
 */
export function reachedByMajority(values: number[]): number {
  // This runs for every commit, and `Array.prototype.sort` allocates almost a kilobyte for each call.
  for (let end = 1; end < values.length; end++) {
    const value = values[end]!;
    let at = end;
    for (; at > 0 && values[at - 1]! < value; at--) values[at] = values[at - 1]!;
    values[at] = value;
  }
  return values[majorityOf(values.length) - 1]!;
}
