/** Returns the percentile by the nearest-rank method. It sorts `values` in place. */
export function percentile(values: number[], rank: number): number {
  return values.sort((a, b) => a - b)[Math.ceil((values.length * rank) / 100) - 1]!;
}
