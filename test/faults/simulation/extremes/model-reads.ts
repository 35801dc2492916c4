/** Whether the answer to a read is what the model had at its revision. */
import { isDeepStrictEqual } from "node:util";
import {
  KV_BY_LEVEL,
  KV_LOCK_MARK,
  KV_LOG_LOCKS,
  KV_LOG_VALUES,
  KV_MARK_LOCKS,
  KV_ONLY_LOCKS,
  KV_WATCH_NO_DELETES,
  KV_WATCH_NO_PUTS,
  KV_WATCH_NO_VALUES,
  KV_WITHOUT_LOCKS,
  type KvEntry,
  KvEventKind,
  type KvListArgs,
  type KvListResult,
  KvListWhat,
  type KvPair,
  type KvSpan,
  type KvStamp,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import { listOf } from "../../../../src/kv/protocol/model/entries.ts";
import type { ArgsOf, KvName, ResOf } from "../../../../src/kv/protocol/procedures.ts";
import type { Model } from "./model.ts";
import { isLockEntry, type Pair, text, within } from "./model-state.ts";

/** Plain, so that two can be compared. */
export function plain({ key, value, createRevision, modRevision, keyVersion }: KvPair): unknown[] {
  return [
    text(key),
    Buffer.from(value.buffer, value.byteOffset, value.length),
    createRevision,
    modRevision,
    keyVersion,
  ];
}

function samePairs(found: readonly KvPair[], expected: readonly KvPair[]): boolean {
  return isDeepStrictEqual(found.map(plain), expected.map(plain));
}

/** Returns a test for the keys in the spans of a watch or a log. */
function matcherOf(spans: readonly KvSpan[]): (key: string) => boolean {
  const bounds = spans.map(({ start, end }) => [text(start), text(end)] as const);
  return (key) =>
    bounds.some(
      ([start, end]) =>
        (end === "" ? key >= start : key === start && start === end) || (key >= start && key < end),
    );
}

/** Compares the author, and whether there is a time. The times themselves are compared by `ModelWitness`. */
function isStampOf(model: Model, revision: number, { timeMs, author }: KvStamp): boolean {
  return (timeMs === null ? undefined : author.kind) === model.stamps.authorOf(revision);
}

/** Whether a page of a listing or a count has exactly the wanted keys from its beginning to its `next`. */
function isListed(
  model: Model,
  { span, what, backwards, separator, from }: KvListArgs,
  result: KvListResult,
  isWanted: (pair: Pair) => boolean,
): boolean {
  if (result.status !== KvStatus.KV_OK) return true;
  const { pairs, keys, count, revision } = result.ok;
  const [start, first, next] = [text(span.start), text(from), text(result.ok.next)];
  const isBefore = (key: string, other: string): boolean => (backwards ? key > other : key < other);
  const all = within(model.upTo(revision).pairs, span.start, span.end).filter(
    ([key, pair]) =>
      isWanted(pair) && (first === "" || !isBefore(key, first)) && (next === "" || isBefore(key, next)),
  );
  if (backwards) all.reverse();
  if (what === KvListWhat.KV_LIST_COUNT) return count === all.length;
  if (what === KvListWhat.KV_LIST_PAIRS)
    return samePairs(
      pairs,
      all.map(([, pair]) => pair),
    );
  const levelOf = (key: string): string => {
    let common = 0;
    while (common < start.length && key[common] === start[common]) common += 1;
    return key.slice(0, key.indexOf(String.fromCharCode(separator), common) + 1 || undefined);
  };
  const entries = all.map(([key]) => (what === KvListWhat.KV_LIST_LEVELS ? levelOf(key) : key));
  return isDeepStrictEqual(keys.map(text), [...new Set(entries)]);
}

/** Of other procedures it is only known that they are answered. */
export const IS_RIGHT: {
  readonly [N in KvName]?: (model: Model, args: ArgsOf<N>, res: ResOf<N>) => boolean;
} = {
  get(model, { key, revision }, { header, result }) {
    const pair = model.upTo(revision || header.revision).pairs.get(text(key));
    if (result.status === KvStatus.KV_OK) return pair !== undefined && samePairs([result.pair], [pair]);
    return result.status !== KvStatus.KV_NOT_FOUND || pair === undefined;
  },

  range(model, { start, end }, { result }) {
    if (result.status !== KvStatus.KV_OK) return true;
    const { pairs, more, revision } = result.ok;
    const all = within(model.upTo(revision).pairs, start, end, pairs.length + 1).map(([, pair]) => pair);
    return (
      samePairs(pairs, all.slice(0, pairs.length)) &&
      more === all.length > pairs.length &&
      !(more && all.length === 1)
    );
  },

  list: (model, args, { result }) => isListed(model, args, result, () => true),

  listData: (model, args, { result }) => isListed(model, args, result, (pair) => !isLockEntry(pair)),

  entries(model, args, { result }) {
    if (result.status !== KvStatus.KV_OK) return true;
    const { flags } = args;
    const { entries, next, revision } = result.ok;
    const isWanted = (pair: Pair): boolean =>
      (flags & (isLockEntry(pair) ? KV_WITHOUT_LOCKS : KV_ONLY_LOCKS)) === 0;
    const what = flags & KV_BY_LEVEL ? KvListWhat.KV_LIST_LEVELS : KvListWhat.KV_LIST_KEYS;
    const ok = { keys: entries.map(({ pair }) => pair.key), pairs: [], count: 0, next, revision };
    const { pairs } = model.upTo(revision);
    const isMarkedRight = ({ pair, valueSize }: KvEntry): boolean =>
      pair.modRevision === 0 ||
      (valueSize & KV_LOCK_MARK) ===
        (flags & KV_MARK_LOCKS && isLockEntry(pairs.get(text(pair.key))!) ? KV_LOCK_MARK : 0);
    return (
      isListed(model, { ...listOf(args), what }, { status: result.status, ok }, isWanted) &&
      entries.every(isMarkedRight)
    );
  },

  history(model, { key, revision }, { header, result }) {
    if (result.status !== KvStatus.KV_OK) return true;
    const { events, next, cutOff } = result.ok;
    const all = model.events.filter(
      (event) => event.key === text(key) && event.revision <= (revision || header.revision),
    );
    const expected = all.reverse().slice(0, next === 0 && !cutOff ? undefined : events.length);
    return isDeepStrictEqual(
      events.map(({ kind, pair }) => (kind === KvEventKind.KV_EVENT_PUT ? plain(pair) : pair.modRevision)),
      expected.map(({ revision, pair }) => (pair === undefined ? revision : plain(pair))),
    );
  },

  stamps(model, { keys }, { header, result }) {
    if (result.status !== KvStatus.KV_OK) return true;
    const { pairs } = model.upTo(header.revision);
    return keys.every(({ key, revision }, at) => {
      const modRevision = pairs.get(text(key))?.modRevision;
      const isCurrent = modRevision !== undefined && (revision === 0 || revision >= modRevision);
      return !isCurrent || isStampOf(model, modRevision, result.stamps[at]!);
    });
  },

  log(model, args, { header, result }) {
    if (result.status !== KvStatus.KV_OK) return true;
    const { entries, next, cutOff } = result.ok;
    const isInSpans = matcherOf(args.spans);
    const newest = args.revision || header.revision;
    const all = model.events.filter(
      ({ revision, key }) => revision <= newest && revision > Math.max(args.after, next) && isInSpans(key),
    );
    const byName = new Map(all.map((event) => [`${event.revision} ${event.key}`, event]));
    const found = entries.flatMap(({ events }) => events);
    const isFiltered = args.sinceMs !== null || args.untilMs !== null || args.user !== "";
    if (args.flags & KV_LOG_LOCKS && !isFiltered && !cutOff && found.length !== all.length) return false;
    const isRight = ({ kind, pair, previous }: (typeof found)[number]): boolean => {
      const event = byName.get(`${pair.modRevision} ${text(pair.key)}`);
      if (event === undefined || (kind === KvEventKind.KV_EVENT_PUT) !== (event.pair !== undefined))
        return false;
      if (previous !== null && !(event.previous && samePairs([previous], [event.previous]))) return false;
      return event.pair === undefined || !(args.flags & KV_LOG_VALUES) || samePairs([pair], [event.pair]);
    };
    const isInOrder = entries.every(({ revision, stamp }, at) => {
      const newer = entries[at - 1];
      return !newer || (revision < newer.revision && (stamp.timeMs ?? 0) <= (newer.stamp.timeMs ?? 0));
    });
    return (
      isInOrder &&
      found.every(isRight) &&
      entries.every(({ revision, stamp }) => isStampOf(model, revision, stamp))
    );
  },

  watch(model, { from, spans, flags }, { result }) {
    if (result.status !== KvStatus.KV_OK || from === 0) return true;
    const { events, next } = result.ok;
    const isInSpans = matcherOf(spans);
    const expected = model.events.filter(
      ({ revision, key, pair }) =>
        revision >= from &&
        revision < next &&
        (flags & (pair === undefined ? KV_WATCH_NO_DELETES : KV_WATCH_NO_PUTS)) === 0 &&
        isInSpans(key),
    );
    const shown = (pair: KvPair): KvPair =>
      flags & KV_WATCH_NO_VALUES ? { ...pair, value: new Uint8Array(0) } : pair;
    return (
      events.length === expected.length &&
      events.every(({ kind, pair, previous }, at) => {
        const event = expected[at]!;
        const isOfKey = text(pair.key) === event.key && pair.modRevision === event.revision;
        const isOfValue =
          event.pair === undefined
            ? kind === KvEventKind.KV_EVENT_DELETE
            : samePairs([pair], [shown(event.pair)]);
        return (
          isOfKey &&
          isOfValue &&
          (previous === null ||
            (event.previous !== undefined && samePairs([previous], [shown(event.previous)])))
        );
      })
    );
  },
};
