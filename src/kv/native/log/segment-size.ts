import { DEFAULT_SEGMENT_BYTES, SEGMENT_BYTES_MIN, SEGMENT_SHARE_MAX } from "../policy.ts";

const MIB = 1 << 20;

/** Returns the size of new segments on a volume, in whole MiB. `volumeBytes` is undefined if it is unknown. */
export function segmentBytesFor(volumeBytes: number | undefined): number {
  if (volumeBytes === undefined) return DEFAULT_SEGMENT_BYTES;
  const shareBytes = Math.floor((SEGMENT_SHARE_MAX * volumeBytes) / MIB) * MIB;
  return Math.min(DEFAULT_SEGMENT_BYTES, Math.max(SEGMENT_BYTES_MIN, shareBytes));
}
