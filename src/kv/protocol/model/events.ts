import { KV_WATCH_NO_DELETES, KV_WATCH_NO_PUTS, KV_WATCH_NO_VALUES } from "../../gen/kv.ts";
import type { Pair } from "./pairs.ts";

/* What the flags of KV_WATCH make of a change. */

/** What a pair takes in an answer besides its key and value, at most, with its share of the event. */
export const PAIR_BYTES = 48;

const NO_VALUE = new Uint8Array(0);

export function isWanted(flags: number, isPut: boolean): boolean {
  return (flags & (isPut ? KV_WATCH_NO_PUTS : KV_WATCH_NO_DELETES)) === 0;
}

export function shownPair(flags: number, pair: Pair): Pair {
  return flags & KV_WATCH_NO_VALUES ? { ...pair, value: NO_VALUE } : pair;
}
