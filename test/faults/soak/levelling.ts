/** The rule that decides whether the use of a resource has levelled off. */

/** Fewer samples cannot tell a trend from noise. */
export const SAMPLES_MIN = 24;

export interface Levelling {
  /** The level in each third of the run. */
  readonly levels: readonly [first: number, middle: number, last: number];
  /** How much higher the last level is than the middle level. */
  readonly growth: number;
  readonly hasLevelledOff: boolean;
}

/**
 * Compares the last third of a run with the middle third. The first third is not judged, because caches, the history and
 * the log are still filling.
 *
 * @param samples  measurements at regular intervals, oldest first
 * @param allowedGrowth  the growth that still counts as level, in the unit of the samples
 * @throws RangeError if there are too few samples
 */
export function judgeLevelling(samples: readonly number[], allowedGrowth: number): Levelling {
  if (samples.length < SAMPLES_MIN)
    throw new RangeError(`at least ${SAMPLES_MIN} samples are needed; got ${samples.length}`);
  const third = Math.floor(samples.length / 3);
  const first = levelOf(samples.slice(0, third));
  const middle = levelOf(samples.slice(third, -third));
  const last = levelOf(samples.slice(-third));
  const growth = last - middle;
  return { levels: [first, middle, last], growth, hasLevelledOff: growth <= allowedGrowth };
}

/** The lower quartile. A leak raises it, but the peaks before a cleanup and the dips during a restart do not move it. */
export function levelOf(samples: readonly number[]): number {
  return [...samples].sort((a, b) => a - b)[Math.floor(samples.length / 4)]!;
}
