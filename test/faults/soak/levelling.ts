/** The rule that decides whether the use of a resource has levelled off. */

/** Fewer samples cannot tell a trend from noise. */
export const SAMPLES_MIN = 24;

export interface Levelling {
  /** The level in each quarter of the run. */
  readonly levels: readonly number[];
  /** How much higher the last level is than the second. */
  readonly growth: number;
  readonly hasLevelledOff: boolean;
}

/**
 * Compares the last quarter of a run with the second. The first quarter is not judged, because caches, the history and
 * the log are still filling.
 *
 * @param samples  measurements at regular intervals, oldest first
 * @param allowedGrowth  the growth that still counts as level, in the unit of the samples
 * @throws RangeError if there are too few samples
 */
export function judgeLevelling(samples: readonly number[], allowedGrowth: number): Levelling {
  if (samples.length < SAMPLES_MIN)
    throw new RangeError(`at least ${SAMPLES_MIN} samples are needed; got ${samples.length}`);
  const startOf = (quarter: number): number => Math.floor((quarter * samples.length) / 4);
  const levels = [0, 1, 2, 3].map((quarter) =>
    levelOf(samples.slice(startOf(quarter), startOf(quarter + 1))),
  );
  const growth = levels[3]! - levels[1]!;
  return { levels, growth, hasLevelledOff: growth <= allowedGrowth };
}

/** The lower quartile. A leak raises it, but the peaks before a cleanup and the dips during a restart do not move it. */
export function levelOf(samples: readonly number[]): number {
  return [...samples].sort((a, b) => a - b)[Math.floor(samples.length / 4)]!;
}
