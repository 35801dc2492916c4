/* Distinguishes the entries of locks from data, by their leases. */
import { KV_RANGE_MAX } from "../gen/kv.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { belongsToQueue } from "../protocol/lease.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";
import { isOwnLease } from "./own-leases.ts";
import { type EtcdPair, pairsIn } from "./pair.ts";
import { CAUTIOUS_PAIRS } from "./policy.ts";
import { type EtcdPage, EtcdReader, type PageQuery } from "./reader.ts";

/** A lock entry ends with a slash and a hex number: Sundial's ticket, or an etcd lease id without leading zeros. */
const HEX_SUFFIX = /\/([0-9a-f]{12,16})$/;
const SUFFIX_BYTES_MAX = 17;

function hexSuffixOf(key: Uint8Array): string | undefined {
  return HEX_SUFFIX.exec(toLatin1(key.subarray(-SUFFIX_BYTES_MAX)))?.[1];
}

/** Whether a pair is an entry of a gateway's lock, or of a lock of etcd's own clients, which is named after its lease. */
export function isLockEntry({ key, lease }: EtcdPair): boolean {
  if (lease === "0") return false;
  return isOwnLease(lease, "place") || hexSuffixOf(key) === BigInt(lease).toString(16);
}

/** Returns the lock entries among the pairs of a keys-only page. Such a page lacks leases, so candidates are read again. */
export async function lockEntriesAmong(
  reader: Pick<EtcdReader, "read">,
  pairs: readonly EtcdPair[],
): Promise<EtcdPair[]> {
  const candidates = pairs.filter(({ key }) => hexSuffixOf(key) !== undefined);
  if (candidates.length === 0) return [];
  const responses = await reader.read(candidates.map(({ key }) => ({ key, keysOnly: true })));
  return candidates.filter((_, at) => pairsIn(responses[at]).some(isLockEntry));
}

/** Returns the entry of a client that holds one of these locks, or undefined if all are free. */
export async function holderOfAny(
  reader: EtcdReader,
  queues: readonly KeySpan[],
): Promise<Uint8Array | undefined> {
  for (const queue of queues) {
    const [first] = (await reader.page(queue, { limit: 1 })).pairs;
    if (first !== undefined && belongsToQueue(first.key, queue) && isOwnLease(first.lease, "place"))
      return first.key;
  }
  return undefined;
}

export interface DataPage extends EtcdPage {
  /** The pairs that come directly after a lock entry that was left out. */
  readonly afterLocks: ReadonlySet<EtcdPair>;
}

/** Like `reader.page`, but leaves out lock entries. */
export async function dataPage(
  reader: Pick<EtcdReader, "page" | "read">,
  span: KeySpan,
  query: PageQuery,
): Promise<DataPage> {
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
    const { key } = page.pairs.at(-1)!;
    remaining = isBackwards ? { start: span.start, end: key } : { start: keyAfter(key), end: span.end };
    step = Math.max(step, keysOnly ? KV_RANGE_MAX : CAUTIOUS_PAIRS);
  }
}

/** A reader whose pages leave out lock entries. Its `count` includes them, because etcd cannot filter a count. */
export class DataReader extends EtcdReader {
  override page(span: KeySpan, query: PageQuery): Promise<EtcdPage> {
    return dataPage({ page: super.page.bind(this), read: this.read.bind(this) }, span, query);
  }
}
