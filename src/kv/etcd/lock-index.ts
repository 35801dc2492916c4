/**
 * The index of lock entries: one empty key for each entry, which shares the entry's lease. etcd cannot select keys by
 * their lease, so without it a gateway would have to read a whole range to find the entries in it.
 *
 * The index only names candidates, because a record can outlast its entry. Gateways up to release 2.0 do not keep it.
 * Their writes show in the counters, so a reader always knows whether the index is complete at its revision.
 */
import type { RequestOp } from "../gen/etcd.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { isAt } from "./compares.ts";
import { counterValue, isUnindexed, numberInCounter } from "./counters.ts";
import { unless } from "./errors.ts";
import { COUNTERS, indexKey, indexRange, isReserved, placeIn, UNINDEXED_KEY } from "./keys.ts";
import { mapInBatches } from "./leases.ts";
import { isOwnLease } from "./own-leases.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { LEASE_LEASES, LEASE_TIME_TO_LIVE, TXN } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/** Keys that may be lock entries, in the order of the query. */
export interface Candidates {
  readonly keys: readonly Uint8Array[];
  readonly more: boolean;
}

/** Returns the operation that adds an entry to the index. It must be in the transaction that gives the entry this lease. */
export function indexOp(place: Uint8Array, lease: string): RequestOp {
  return { put: { key: indexKey(place), lease } };
}

/**
 * Reads the first records of the index in a key range. Resolves with undefined if the index is incomplete.
 * @param limit  0 for no limit
 */
export async function readIndex(
  reader: Pick<EtcdReader, "read">,
  span: KeySpan,
  limit: number,
  isBackwards: boolean = false,
): Promise<Candidates | undefined> {
  const sortOrder = isBackwards ? "DESCEND" : "NONE";
  const [counters, records] = await reader.read([
    COUNTERS,
    { ...indexRange(span), limit, sortOrder, keysOnly: true },
  ]);
  if (pairsIn(counters).some(isUnindexed)) return undefined;
  return { keys: pairsIn(records).map(({ key }) => placeIn(key)), more: records!.range!.more };
}

/** Adds the entries that other gateways have left out of the index, if there may be any. Rejects with `Refused`. */
export async function completeIndex(parts: EtcdParts): Promise<void> {
  const { etcd } = parts;
  const [counters] = await new EtcdReader(parts, etcd.newCall()).read([COUNTERS]);
  const unindexed = pairsIn(counters).filter(isUnindexed);
  if (unindexed.length === 0) return;
  await forEachLockEntry(parts, async ({ key, lease }) => {
    const compare = [isAt(indexKey(key), 0)];
    const success = [indexOp(key, lease)];
    await etcd.ask(etcd.newCall(), "repeatable", TXN, { compare, success }).catch(unless("NO_LEASE"));
  });
  // A counter that has changed meanwhile may stand for a later entry, and is left for the next time.
  await mapInBatches(unindexed, (pair) => {
    const compare = [isAt(pair.key, pair.modRevision)];
    return etcd.ask(etcd.newCall(), "repeatable", TXN, { compare, success: [asIndexed(pair)] });
  });
}

function asIndexed(pair: EtcdPair): RequestOp {
  const { key } = pair;
  return UNINDEXED_KEY.equals(key)
    ? { deleteRange: { key } }
    : { put: { key, value: counterValue(numberInCounter(pair)) } };
}

/** Visits every lock entry by way of its lease, which needs no index. Rejects with `Refused`. */
export async function forEachLockEntry(
  { etcd }: Pick<EtcdParts, "etcd">,
  visit: (entry: {
    readonly key: Uint8Array;
    readonly lease: string;
    readonly leftMs: number;
  }) => Promise<void>,
): Promise<void> {
  const { leases } = await etcd.ask(etcd.newCall(), "repeatable", LEASE_LEASES, {});
  await mapInBatches(
    leases.filter(({ id }) => isOwnLease(id, "place")),
    async ({ id }) => {
      const { ttl, keys } = await etcd.ask(etcd.newCall(), "repeatable", LEASE_TIME_TO_LIVE, {
        id,
        keys: true,
      });
      const key = keys.find((one) => !isReserved(one));
      if (key !== undefined) await visit({ key, lease: id, leftMs: Number(ttl) * 1_000 });
    },
  );
}
