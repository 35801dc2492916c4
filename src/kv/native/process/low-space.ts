import type { Clock } from "../../platform/ports.ts";
import type { RealDisk } from "./real-disk.ts";

const MEASURE_EVERY_MS = 2_000;
/**
 * The threshold for low disk space, as a share of the disk. It is clamped between `LOW_BYTES_MIN` and `LOW_BYTES_MAX`.
 */
const LOW_SHARE = 1 / 10;
/** Free disk space below this size counts as low. A log segment and a checkpoint together need about this much. */
const LOW_BYTES_MIN = 48 << 20;
const LOW_BYTES_MAX = 1 << 30;
/** The limit of the threshold on a small disk, most of which the log takes even if the store is empty. */
const LOW_SHARE_MAX = 1 / 4;

/** Returns a function that reports whether the disk is nearly full. It measures in the background, and never waits. */
export function watchForLowSpace(disk: Pick<RealDisk, "space">, clock: Pick<Clock, "nowMs">): () => boolean {
  let isLow = false;
  let nextMs = Number.NEGATIVE_INFINITY;
  const measure = async (): Promise<void> => {
    nextMs = Number.POSITIVE_INFINITY;
    const space = await disk.space();
    nextMs = clock.nowMs() + MEASURE_EVERY_MS;
    if (space === undefined) return;
    isLow = space.freeBytes < thresholdFor(space.totalBytes);
  };
  return () => {
    if (clock.nowMs() >= nextMs) void measure();
    return isLow;
  };
}

function thresholdFor(totalBytes: number): number {
  return Math.min(Math.max(LOW_SHARE * totalBytes, LOW_BYTES_MIN), LOW_BYTES_MAX, LOW_SHARE_MAX * totalBytes);
}
