/** Large reads and writes are divided into slices, so that they do not block the event loop for long. */
import type { LmdbEnvironment } from "./lmdb-environment.ts";

/** The maximum items and bytes in one LMDB transaction. Submitting that much blocks the event loop for 1 to 3 ms. */
export const SLICE_ITEMS = 1000;
export const SLICE_BYTES: number = 1 << 20;
/**
 * The maximum number of records in one LMDB transaction. It exceeds `SLICE_ITEMS` because records are quicker to write,
 * and because every transaction leaves pages of the file in the process's memory.
 */
export const SLICE_RECORDS = 4000;

export interface StoredStateItem {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Returns the slice of state items that follows `id`, or the first slice if `id` is undefined. */
export function stateItemsAfter(
  { pinned }: LmdbEnvironment,
  stateItems: LmdbEnvironment["stateItems"],
  id: Uint8Array | undefined,
): StoredStateItem[] {
  const from = id === undefined ? {} : { start: id, exclusiveStart: true };
  const slice: StoredStateItem[] = [];
  let bytes = 0;
  for (const stateItem of stateItems.getRange({ ...pinned, ...from, limit: SLICE_ITEMS })) {
    slice.push(stateItem);
    bytes += stateItem.value.length;
    if (bytes >= SLICE_BYTES) break;
  }
  return slice;
}
