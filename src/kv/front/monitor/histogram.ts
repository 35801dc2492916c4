/** The upper bounds of the buckets, in milliseconds. */
export const BOUNDS_MS: readonly number[] = [
  ...[0.25, 0.5, 1, 2.5, 5, 10, 25, 50],
  ...[100, 250, 500, 1_000, 2_500, 5_000, 10_000],
];
const BOUNDS = Float64Array.from(BOUNDS_MS);

/** A histogram of durations. Recording is almost free; totals are computed on demand. */
export class Histogram {
  /** One count for each of `BOUNDS_MS`, and a last one for anything longer. */
  readonly counts: Float64Array = new Float64Array(BOUNDS.length + 1);
  sumMs = 0;

  get isEmpty(): boolean {
    return this.counts.every((count) => count === 0);
  }

  /** @param count  how many events took this long */
  readonly observe = (ms: number, count: number = 1): void => {
    let i = 0;
    while (i < BOUNDS.length && ms > BOUNDS[i]!) i += 1;
    this.counts[i]! += count;
    this.sumMs += ms * count;
  };
}
