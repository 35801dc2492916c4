import type { LocatedKey } from "./pairs.ts";

/** Which keys are to be found: those with start <= key < end, as of some revision. */
export interface ListQuery {
  readonly start: Uint8Array;
  /** Empty: no upper bound. */
  readonly end: Uint8Array;
  /** The key to begin with, if it is in the range. Empty, or left out: the first one, or backwards the last one. */
  readonly from?: Uint8Array | undefined;
  readonly isBackwards?: boolean;
  /**
   * Keys that contain this byte after their common prefix with `start` collapse into one entry, which ends
   * there; undefined: each key is its own entry.
   */
  readonly separator?: number | undefined;
  /** Entries at most. */
  readonly limit: number;
  /** Only count the keys. */
  readonly isCount?: boolean;
  readonly revision: number;
  /** Keys of the range that exist and are left out, in the order of the search. Default: none. */
  readonly hidden?: readonly LocatedKey[];
}

/** A range of keys; an undefined `end` means no upper bound. */
export interface KeysLeft {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

/** The part of a range that remains to be searched. */
export function keysLeft({ start, end, from, isBackwards }: Omit<ListQuery, "limit" | "revision">): KeysLeft {
  const bound = end.length === 0 ? undefined : end;
  if (from === undefined || from.length === 0) return { start, end: bound };
  if (!isBackwards) return { start: Buffer.compare(from, start) > 0 ? from : start, end: bound };
  // Up to and including `from`.
  const behind = Buffer.concat([from, Buffer.alloc(1)]);
  return { start, end: bound === undefined || Buffer.compare(behind, bound) < 0 ? behind : bound };
}

/** How much of the key is the name of its level; 0: it is in none. */
export function levelOf(
  key: Uint8Array,
  { start, separator }: Pick<ListQuery, "start" | "separator">,
): number {
  if (separator === undefined) return 0;
  let common = 0;
  while (common < start.length && key[common] === start[common]) common += 1;
  return key.indexOf(separator, common) + 1;
}
