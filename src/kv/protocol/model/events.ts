import { KV_WATCH_NO_DELETES, KV_WATCH_NO_PUTS, KV_WATCH_NO_VALUES } from "../../gen/kv.ts";
import type { Pair } from "./pairs.ts";

/** Filters watch events according to the flags of KV_WATCH. */

/** The maximum encoding overhead of a pair in a watch response, including its share of the event's fields. */
export const PAIR_BYTES = 48;

const NO_VALUE = new Uint8Array(0);

export function isWanted(flags: number, isPut: boolean): boolean {
  return (flags & (isPut ? KV_WATCH_NO_PUTS : KV_WATCH_NO_DELETES)) === 0;
}

export function shownPair(flags: number, pair: Pair): Pair {
  return flags & KV_WATCH_NO_VALUES ? { ...pair, value: NO_VALUE } : pair;
}
