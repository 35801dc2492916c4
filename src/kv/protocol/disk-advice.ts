/** The advice for a disk that is almost full, which both a rejected write and `kv_client status` give. */

/** The disk space that the two parts of a store use. */
export interface StoreSizes {
  /** The size of the current keys and values. */
  readonly liveBytes: number;
  readonly historyBytes: number;
}

/** A store below this size is not what fills a disk, so shrinking it does not help. */
const NEGLIGIBLE_BYTES = 1 << 20;

const FREE_SPACE = "free some disk space";
const DELETE_KEYS =
  "delete keys (kv_client du shows what uses the space) and then discard history (kv_client compact)";
const DISCARD_HISTORY =
  "the history takes most of the store (see kv_client du), so discard it (kv_client compact) and lower its limit (kv_client settings history-size=…)";

/** Returns how to make room for puts. `sizes` is undefined if the server has not reported them. */
export function diskAdvice(sizes: StoreSizes | undefined): string {
  if (sizes === undefined)
    return `run kv_client du to see whether the keys or the history use the space, or ${FREE_SPACE}`;
  const { liveBytes, historyBytes } = sizes;
  if (liveBytes + historyBytes < NEGLIGIBLE_BYTES)
    return `the store is almost empty, so ${FREE_SPACE} or enlarge the volume`;
  return `${historyBytes > liveBytes ? DISCARD_HISTORY : DELETE_KEYS}, or ${FREE_SPACE}`;
}
