/** Finds the entry just ahead of another in a lock's queue, usually without a request of its own. */
import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { lockOf, numberIn, placeOf, startOfPlaces } from "../protocol/lease.ts";
import { findLockEntries, isEntryOf } from "./lock-entries.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";

/** In a busy lock queue, the number in an entry's key exceeds that of the previous entry by at most this much. */
const NEARBY = 32;

/**
 * Returns two reads that usually find the previous key in a lock's queue. They avoid asking for the last key of the
 * whole range, which etcd would have to load and sort. They include values, because only then are the leases certain.
 */
export function predecessorReads(place: Uint8Array): RangeRequest[] {
  const name = lockOf(place);
  const nearby = placeOf(name, Math.max(0, numberIn(place) - NEARBY));
  return [
    { key: nearby, rangeEnd: place, sortOrder: "DESCEND", limit: 1 },
    { key: startOfPlaces(name), rangeEnd: nearby, limit: 1 },
  ];
}

/** Finds the entry ahead of `place`, given the responses to `predecessorReads`. It needs the index only behind other keys. */
export async function predecessorIn(
  [near, far]: readonly ResponseOp__Output[],
  reader: EtcdReader,
  place: Uint8Array,
): Promise<EtcdPair | undefined> {
  const name = lockOf(place);
  const ahead = { start: startOfPlaces(name), end: place };
  let previous = pairsIn(near)[0];
  if (previous === undefined) {
    const lastKey = { key: ahead.start, rangeEnd: ahead.end, sortOrder: "DESCEND", limit: 1 } as const;
    previous = pairsIn(far!.range!.more ? (await reader.read([lastKey]))[0] : far)[0];
  }
  if (previous === undefined || isEntryOf(name, previous)) return previous;
  return (await findLockEntries(reader, ahead, { name, limit: 1, isBackwards: true }))[0];
}
