import {
  KV_RANGE_MAX,
  type KvEntriesArgs,
  type KvGetArgs,
  type KvHistoryArgs,
  type KvListArgs,
  KvListWhat,
  type KvPair,
  type KvRangeArgs,
  KvStatus,
} from "../gen/kv.ts";
import type { KeySpan, KvLimits } from "../protocol/arguments.ts";
import { endOfPrefix, keyAfter } from "../protocol/key-prefix.ts";
import { listOf, type Selection, selectionOf } from "../protocol/model/entries.ts";
import { keysLeft, levelOf } from "../protocol/model/list-query.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import { refusal } from "../protocol/refusal.ts";
import { type EtcdAnswers, okWith, type ResultOf } from "./answer.ts";
import { entriesOf, type Listed } from "./entries.ts";
import { compactedAt, Refused, unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { historyOf } from "./key-history.ts";
import { isReserved, NO_KEY } from "./keys.ts";
import { countData, type DataCount, DataReader, LockEntryReader } from "./lock-entries.ts";
import { type EtcdPair, isCarriable, requireCarriable } from "./pair.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";

/**
 * The page size for a directory-style listing. Only one key of each directory is useful, so large pages are wasteful.
 */
const LEVEL_PAGE = 250;
/** The most keys that a count reports when it exceeds its limit and returns a continuation key. */
const COUNT_PAGE = 10_000;

const READERS: Readonly<Record<Selection, typeof EtcdReader>> = {
  all: EtcdReader,
  data: DataReader,
  locks: LockEntryReader,
};

export function readAnswers(
  parts: EtcdParts,
  { rangeBytes }: KvLimits,
): EtcdAnswers<"get" | "range" | "list" | "listData" | "entries" | "history"> {
  /**
   * Wraps a read handler with the handling of compactions.
   * @param gone the status for a compacted revision; clients of the oldest procedures do not know KV_COMPACTED
   */
  const reading =
    <Args extends Pick<KvGetArgs, "revision" | "consistency">, Result>(
      gone: KvStatus,
      read: (reader: EtcdReader, args: Args, call: EtcdCall) => Promise<Result>,
      select: (args: Args) => Selection = () => "all",
    ) =>
    async (args: Args, call: EtcdCall): Promise<Result> => {
      const Reader = READERS[select(args)];
      for (;;) {
        const reader = new Reader(parts, call, args.revision, args.consistency);
        const result = await read(reader, args, call).catch(unless("COMPACTED"));
        if (result !== undefined) return result;
        // A compaction fails a read of an explicit revision. A read of the current revision is retried instead.
        if (args.revision !== 0)
          throw new Refused(gone, compactedAt(await reader.oldest(args.revision)).message);
        call.claim?.keepOnly(0);
      }
    };
  const listing = async (reader: EtcdReader, args: KvListArgs, call: EtcdCall): Promise<ResultOf<"list">> => {
    const listed = await list(reader, args, rangeBytes, call);
    const { pairs = [], keys = [], count = pairs.length + keys.length, next = NO_KEY } = listed;
    return okWith({ pairs, keys, count, next, revision: reader.revision });
  };
  return {
    get: reading(KvStatus.KV_INVALID, async (reader, { key }: KvGetArgs): Promise<ResultOf<"get">> => {
      const pair = await reader.get(key);
      if (pair === undefined || isReserved(key)) return refusal(KvStatus.KV_NOT_FOUND);
      requireCarriable(pair);
      return { status: KvStatus.KV_OK, pair };
    }),
    range: reading(KvStatus.KV_INVALID, async (reader, args: KvRangeArgs) => {
      const page = await reader.fill(args, { limit: limitOf(args) }, rangeBytes);
      const pairs = fitting(page.pairs, rangeBytes);
      return okWith({
        pairs,
        more: page.more || pairs.length < page.pairs.length,
        revision: reader.revision,
      });
    }),
    list: reading(KvStatus.KV_COMPACTED, listing),
    listData: reading(KvStatus.KV_COMPACTED, listing, () => "data"),
    entries: reading(
      KvStatus.KV_COMPACTED,
      async (reader, args: KvEntriesArgs, call) => {
        const listed = await list(reader, listOf(args), rangeBytes, call);
        return okWith(await entriesOf({ etcd: parts.etcd, reader, call }, args, listed, rangeBytes));
      },
      selectionOf,
    ),
    history: reading(KvStatus.KV_COMPACTED, async (reader, args: KvHistoryArgs, call) =>
      okWith(await historyOf(reader, call, args, rangeBytes)),
    ),
  };
}

function limitOf({ limit }: { readonly limit: number }): number {
  return Math.min(limit || KV_RANGE_MAX, KV_RANGE_MAX);
}

/** Returns the leading pairs that fit in a response. The first pair may exceed `limitBytes`. */
function fitting(pairs: readonly EtcdPair[], limitBytes: number): EtcdPair[] {
  if (pairs.length > 0) requireCarriable(pairs[0]!);
  let bytes = 0;
  const end = pairs.findIndex((pair, at) => {
    bytes += bytesOf(pair);
    return at > 0 && (bytes > limitBytes || !isCarriable(pair));
  });
  return pairs.slice(0, end === -1 ? undefined : end);
}

async function list(
  reader: EtcdReader,
  args: KvListArgs,
  limitBytes: number,
  call: EtcdCall,
): Promise<Listed> {
  const { what, from, backwards: isBackwards } = args;
  const { start, end = NO_KEY } = keysLeft({ ...args.span, from, isBackwards });
  const span = { start, end };
  if (what === KvListWhat.KV_LIST_LEVELS) return levels(reader, args, span, limitBytes, call);
  if (what === KvListWhat.KV_LIST_COUNT) return countKeys(reader, args, span);
  const keysOnly = what === KvListWhat.KV_LIST_KEYS;
  // Read one extra pair, whose key is the start of the next page.
  const page = await reader.fill(span, { limit: limitOf(args) + 1, keysOnly, isBackwards }, limitBytes);
  const pairs = fitting(page.pairs.slice(0, limitOf(args)), limitBytes);
  const next = keyOf(
    page.pairs[pairs.length] ??
      (page.more ? await following(reader, span, pairs.at(-1)!, isBackwards) : undefined),
  );
  return keysOnly ? { keys: pairs.map(({ key }) => key), next } : { pairs, next };
}

async function countKeys(reader: EtcdReader, args: KvListArgs, span: KeySpan): Promise<Listed> {
  const isFiltered = reader instanceof DataReader;
  const counted: DataCount | undefined = isFiltered
    ? await countData(reader, span)
    : { count: await reader.count(span), next: undefined };
  const isWithinLimit = counted !== undefined && counted.count <= (args.limit || counted.count);
  // Only a count that goes forwards can continue behind its first part.
  if (isWithinLimit && (counted.next === undefined || !args.backwards))
    return { count: counted.count, next: counted.next ?? NO_KEY };
  const pageKeys = isFiltered ? KV_RANGE_MAX : COUNT_PAGE;
  const limit = Math.min(args.limit || pageKeys, pageKeys);
  const { pairs } = await reader.page(span, {
    limit: limit + 1,
    keysOnly: true,
    isBackwards: args.backwards,
  });
  return { count: Math.min(limit, pairs.length), next: keyOf(pairs[limit]) };
}

async function following(
  reader: EtcdReader,
  { start, end }: KeySpan,
  { key }: KvPair,
  isBackwards: boolean,
): Promise<EtcdPair | undefined> {
  const rest = isBackwards ? { start, end: key } : { start: keyAfter(key), end };
  return (await reader.page(rest, { limit: 1, keysOnly: true, isBackwards })).pairs[0];
}

function keyOf(pair: KvPair | undefined): Uint8Array {
  if (pair !== undefined) requireCarriable({ ...pair, value: NO_KEY });
  return pair?.key ?? NO_KEY;
}

async function levels(
  reader: EtcdReader,
  args: KvListArgs,
  span: KeySpan,
  limitBytes: number,
  call: EtcdCall,
): Promise<Listed> {
  const { separator, backwards: isBackwards } = args;
  const hurryMs = call.leftMs / 2;
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for (let { start, end } = span; ;) {
    const { pairs, more } = await reader.page(
      { start, end },
      { limit: LEVEL_PAGE, keysOnly: true, isBackwards },
    );
    let level = 0;
    for (const pair of pairs) {
      level = levelOf(pair.key, { start: args.span.start, separator });
      const entry = level === 0 ? pair.key : pair.key.subarray(0, level);
      if (Buffer.compare(entry, keys.at(-1) ?? NO_KEY) === 0) continue;
      bytes += entry.length;
      const isFull = keys.length === limitOf(args) || bytes > limitBytes || call.leftMs < hurryMs;
      if (isFull && keys.length > 0) return { keys, next: keyOf(pair) };
      // Copy the key, so that it does not keep its page in memory.
      keys.push(Buffer.from(keyOf({ ...pair, key: entry })));
    }
    call.claim?.keepOnly(bytes);
    if (!more) return { keys };
    const last = keys.at(-1)!;
    if (isBackwards) end = last;
    else start = level === 0 ? keyAfter(last) : endOfPrefix(last);
    if (!isBackwards && start.length === 0) return { keys };
  }
}
