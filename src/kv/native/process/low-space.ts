import type { Clock, DiskSpace } from "../../platform/ports.ts";
import {
  LOW_SPACE_BYTES_MAX,
  LOW_SPACE_BYTES_MIN,
  LOW_SPACE_MEASURE_MS,
  LOW_SPACE_SHARE,
  LOW_SPACE_SHARE_MAX,
} from "../policy.ts";

/** Returns a function that reports whether the disk is nearly full. It measures in the background, and never waits. */
export function watchForLowSpace(
  measureSpace: () => Promise<DiskSpace | undefined>,
  clock: Pick<Clock, "nowMs">,
): () => boolean {
  let isLow = false;
  let nextMs = Number.NEGATIVE_INFINITY;
  const measure = async (): Promise<void> => {
    nextMs = Number.POSITIVE_INFINITY;
    const space = await measureSpace();
    nextMs = clock.nowMs() + LOW_SPACE_MEASURE_MS;
    if (space === undefined) return;
    isLow = space.freeBytes < thresholdFor(space.totalBytes);
  };
  return () => {
    if (clock.nowMs() >= nextMs) void measure();
    return isLow;
  };
}

function thresholdFor(totalBytes: number): number {
  return Math.min(
    Math.max(LOW_SPACE_SHARE * totalBytes, LOW_SPACE_BYTES_MIN),
    LOW_SPACE_BYTES_MAX,
    LOW_SPACE_SHARE_MAX * totalBytes,
  );
}
