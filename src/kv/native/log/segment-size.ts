import { LOG_ENTRY_MAX } from "../../gen/log.ts";
import { DEFAULT_SEGMENT_BYTES } from "../policy.ts";

const MIB = 1 << 20;
/** The most that a new segment takes of its volume. The log needs two segments, and briefly a third. */
const SEGMENT_SHARE_MAX = 1 / 4;
/** The size of a segment on the smallest volumes. It holds the largest entry, with room to spare. */
const SEGMENT_BYTES_MIN = 2 * LOG_ENTRY_MAX;

/** Returns the size of new segments on a volume, in whole MiB. `volumeBytes` is undefined if it is unknown. */
export function segmentBytesFor(volumeBytes: number | undefined): number {
  if (volumeBytes === undefined) return DEFAULT_SEGMENT_BYTES;
  const shareBytes = Math.floor((SEGMENT_SHARE_MAX * volumeBytes) / MIB) * MIB;
  return Math.min(DEFAULT_SEGMENT_BYTES, Math.max(SEGMENT_BYTES_MIN, shareBytes));
}
