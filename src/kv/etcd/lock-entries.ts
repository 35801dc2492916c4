/* Distinguishes the entries of locks from data, by their leases. */
import { KV_RANGE_MAX } from "../gen/kv.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { isPlaceOf, looksLikePlace } from "../protocol/lease.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { type Candidates, readIndex } from "./lock-index.ts";
import { isOwnLease } from "./own-leases.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { CAUTIOUS_PAIRS, UNINDEXED_CANDIDATES_MAX } from "./policy.ts";
import { type EtcdPage, EtcdReader, type PageQuery } from "./reader.ts";

type Reads = Pick<EtcdReader, "page" | "read">;

/** Whether a pair, which must have been read with its lease, is an entry of a gateway's lock. */
export function isLockEntry({ lease }: EtcdPair): boolean {
  return isOwnLease(lease, "place");
}

/** Like `isLockEntry`, for one lock and a pair in the range of its queue. */
export function isEntryOf(name: Uint8Array, pair: EtcdPair): boolean {
  return isLockEntry(pair) && isPlaceOf(name, pair.key);
}

/** Reads keys with their leases but without their values, and returns those that are lock entries. */
export async function lockEntriesAt(
  reader: Pick<EtcdReader, "read">,
  keys: readonly Uint8Array[],
): Promise<EtcdPair[]> {
  if (keys.length === 0) return [];
  const responses = await reader.read(keys.map((key) => ({ key, keysOnly: true })));
  return responses.flatMap(pairsIn).filter(isLockEntry);
}

/** Returns the lock entries among the pairs of a keys-only page, which lacks their leases. */
export async function lockEntriesAmong(
  reader: Pick<EtcdReader, "read">,
  pairs: readonly EtcdPair[],
): Promise<EtcdPair[]> {
  let keys: readonly Uint8Array[] = pairs.map(({ key }) => key).filter(looksLikePlace);
  if (keys.length > UNINDEXED_CANDIDATES_MAX) {
    const sorted = keys.toSorted(Buffer.compare);
    keys = (await readIndex(reader, { start: sorted[0]!, end: keyAfter(sorted.at(-1)!) }, 0))?.keys ?? keys;
  }
  const entries = new Set((await lockEntriesAt(reader, keys)).map(({ key }) => toLatin1(key)));
  return entries.size === 0 ? [] : pairs.filter(({ key }) => entries.has(toLatin1(key)));
}

/** A search for the lock entries of a range. */
interface EntryQuery extends Pick<PageQuery, "limit" | "isBackwards"> {
  /** Selects the entries of one lock. */
  readonly name?: Uint8Array;
}

/** Returns the first lock entries of a range, with their leases but without their values. */
export async function findLockEntries(reader: Reads, span: KeySpan, query: EntryQuery): Promise<EtcdPair[]> {
  const { limit, isBackwards = false, name } = query;
  const entries: EtcdPair[] = [];
  for (let remaining = span, step = limit; ; step = KV_RANGE_MAX) {
    const { keys, more } =
      (await readIndex(reader, remaining, step, isBackwards)) ??
      (await listKeys(reader, remaining, isBackwards));
    const wanted = keys.filter((key) => looksLikePlace(key) && (name === undefined || isPlaceOf(name, key)));
    entries.push(...(await lockEntriesAt(reader, wanted)));
    if (entries.length >= limit || !more) return entries.slice(0, limit);
    remaining = restOf(remaining, keys.at(-1)!, isBackwards);
  }
}

async function listKeys(reader: Reads, span: KeySpan, isBackwards: boolean): Promise<Candidates> {
  const { pairs, more } = await reader.page(span, { limit: KV_RANGE_MAX, keysOnly: true, isBackwards });
  return { keys: pairs.map(({ key }) => key), more };
}

function restOf({ start, end }: KeySpan, last: Uint8Array, isBackwards: boolean): KeySpan {
  return isBackwards ? { start, end: last } : { start: keyAfter(last), end };
}

/** The number of data keys in the first part of a range. */
export interface DataCount {
  readonly count: number;
  /** The key at which the next part begins, or undefined if this part reaches the end. */
  readonly next: Uint8Array | undefined;
}

/**
 * Counts the keys of a range, less its lock entries. A range with many of them is counted in parts. Resolves with
 * undefined if the index is incomplete.
 */
export async function countData(reader: EtcdReader, span: KeySpan): Promise<DataCount | undefined> {
  const candidates = await readIndex(reader, span, KV_RANGE_MAX + 1);
  if (candidates === undefined) return undefined;
  const next = candidates.keys[KV_RANGE_MAX];
  const all = await reader.count({ start: span.start, end: next ?? span.end });
  const entries = await lockEntriesAt(reader, candidates.keys.slice(0, KV_RANGE_MAX));
  return { count: all - entries.length, next };
}

export interface DataPage extends EtcdPage {
  /** The pairs that come directly after a lock entry that was left out. */
  readonly afterLocks: ReadonlySet<EtcdPair>;
}

/** Like `reader.page`, but leaves out lock entries. */
export async function dataPage(reader: Reads, span: KeySpan, query: PageQuery): Promise<DataPage> {
  const { limit, keysOnly = false, isBackwards = false } = query;
  const pairs: EtcdPair[] = [];
  const afterLocks = new Set<EtcdPair>();
  let isAfterLock = false;
  let remaining = span;
  // Request one pair more than the limit, to learn whether more data follows.
  let step = limit + 1;
  for (;;) {
    const page = await reader.page(remaining, { ...query, limit: step });
    const locks = new Set(
      keysOnly ? await lockEntriesAmong(reader, page.pairs) : page.pairs.filter(isLockEntry),
    );
    for (const pair of page.pairs) {
      if (!locks.has(pair)) {
        if (pairs.length === limit) return { pairs, afterLocks, more: true };
        pairs.push(pair);
        if (isAfterLock) afterLocks.add(pair);
      }
      isAfterLock = locks.has(pair);
    }
    if (!page.more) return { pairs, afterLocks, more: false };
    remaining = restOf(remaining, page.pairs.at(-1)!.key, isBackwards);
    step = Math.max(step, keysOnly ? KV_RANGE_MAX : CAUTIOUS_PAIRS);
  }
}

/** A reader whose pages leave out lock entries. Its `count` includes them: see `countData`. */
export class DataReader extends EtcdReader {
  override page(span: KeySpan, query: PageQuery): Promise<EtcdPage> {
    return dataPage({ page: super.page.bind(this), read: this.read.bind(this) }, span, query);
  }
}

/** A reader whose pages have only lock entries. */
export class LockEntryReader extends EtcdReader {
  override async page(span: KeySpan, query: PageQuery): Promise<EtcdPage> {
    const { limit, keysOnly } = query;
    const reads = { page: super.page.bind(this), read: this.read.bind(this) };
    const found = await findLockEntries(reads, span, { ...query, limit: limit + 1 });
    const entries = found.slice(0, limit);
    const pairs = keysOnly
      ? entries
      : (await this.read(entries.map(({ key }) => ({ key })))).flatMap(pairsIn);
    return { pairs, more: found.length > limit };
  }
}
