import type { LocatedKey } from "./pairs.ts";

/** A query for the keys with start <= key < end at one revision. */
export interface ListQuery {
  readonly start: Uint8Array;
  /** The exclusive end of the range, or empty for no upper bound. */
  readonly end: Uint8Array;
  /** The key at which to resume, inclusive. If it is empty or omitted, the whole range is listed. */
  readonly from?: Uint8Array | undefined;
  readonly isBackwards?: boolean;
  /**
   * Keys that contain this byte after their common prefix with `start` collapse into one entry (a level), which ends
   * with the byte. By default, each key is its own entry.
   */
  readonly separator?: number | undefined;
  /** The maximum number of entries to return. */
  readonly limit: number;
  /** Only count the keys. */
  readonly isCount?: boolean;
  readonly revision: number;
  /** Existing keys of the range to skip, sorted in the direction of the search. Default: none. */
  readonly hidden?: readonly LocatedKey[];
  /** Visit only the lock entries. The search must run in one step, at the current revision. */
  readonly onlyLockEntries?: boolean;
  /** Selects further keys to leave out. */
  readonly isSkipped?: RecordFilter | undefined;
}

/** Tests a key, given the number of the record that holds its value. Few tests need the key itself, which costs a view. */
export type RecordFilter = (record: number, keyOf: () => Uint8Array) => boolean;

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
  // A backward listing includes `from`, so its exclusive end is the key just after `from`.
  const behind = Buffer.concat([from, Buffer.alloc(1)]);
  return { start, end: bound === undefined || Buffer.compare(behind, bound) < 0 ? behind : bound };
}

/** Returns the length of the key's level (its prefix up to and including the separator), or 0 if it has none. */
export function levelOf(
  key: Uint8Array,
  { start, separator }: Pick<ListQuery, "start" | "separator">,
): number {
  if (separator === undefined) return 0;
  let common = 0;
  while (common < start.length && key[common] === start[common]) common += 1;
  return key.indexOf(separator, common) + 1;
}
