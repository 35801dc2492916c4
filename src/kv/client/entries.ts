import {
  KV_BACKWARDS,
  KV_BY_LEVEL,
  KV_ENTRIES,
  KV_HISTORY,
  KV_WITH_LEASE_NAMES,
  KV_WITH_VALUES,
  type KvEntriesOk,
  KvEventKind,
  KvStatus,
  type KvEntry as WireEntry,
} from "../gen/kv.ts";
import type { KvListOptions, KvReadOptions } from "./call-options.ts";
import type { Delivery } from "./delivery.ts";
import { boundBytes, type KvBytes, keyBytes } from "./key-value-bytes.ts";
import { OF_ENTRIES, OF_ENTRY, OF_HISTORY } from "./known-options.ts";
import { separatorOf } from "./lists.ts";
import { boundsOf, consistencyOf, limitOf, revisionOf } from "./read-arguments.ts";
import { type KvPair, ownBytes, ownPair } from "./results.ts";

/** A key with all that is known of it; or a level, whose numbers are 0. */
export interface KvEntry extends KvPair {
  /** Empty unless `values` were asked for. */
  readonly value: Buffer;
  /** Of the value, in bytes. */
  readonly size: number;
  readonly isLevel: boolean;
  /** Undefined: the key does not expire. Only administrators are told the `id`, and the places of locks have none. */
  readonly lease:
    | { readonly id: string | undefined; readonly ttlMs: number; readonly leftMs: number }
    | undefined;
}

export interface KvEntryOptions extends KvReadOptions {
  /** True: with values. Default: false. */
  readonly values?: boolean;
}

export interface KvEntriesOptions extends KvEntryOptions, Omit<KvListOptions, "acrossCompaction"> {
  /** The `next` of an earlier answer, to continue there. */
  readonly from?: KvBytes;
}

/** The entries of one answer. */
export interface KvEntryList {
  readonly entries: readonly KvEntry[];
  /** Where the list continues; undefined: it is complete. */
  readonly next: Buffer | undefined;
  /** The store's revision that was read. */
  readonly revision: number;
}

export interface KvHistoryOptions extends KvReadOptions {
  /** The most changes to return. Default: all. */
  readonly limit?: number;
}

/** A change of a key. Of a deletion only `key` and `modRevision` are set. */
export interface KvVersion extends KvPair {
  readonly kind: "put" | "delete";
}

/** The changes of one answer, newest first. */
export interface KvHistoryPage {
  readonly changes: readonly KvVersion[];
  /** The `revision` at which the history continues; undefined: there are no more. */
  readonly next: number | undefined;
  /** There are no more, but there may have been: history was compacted. */
  readonly isCutOff: boolean;
}

/** Each page is a separate call with its own full time-out. */
type Deliver = () => Delivery;

export async function readEntry(
  deliver: Deliver,
  key: KvBytes,
  options: KvEntryOptions,
): Promise<KvEntry | undefined> {
  const start = keyBytes(key);
  const { values = false } = OF_ENTRY.check(options);
  const reading = { revision: revisionOf(options), serializable: options.serializable === true, values };
  const [entry] = (await ask(deliver(), { ...reading, start, end: start }, true)).entries;
  return entry && ownEntry(entry);
}

export async function* listEntries(
  deliver: Deliver,
  options: KvEntriesOptions,
): AsyncGenerator<KvEntryList, void> {
  let left = OF_ENTRIES.check(options).limit ?? Number.POSITIVE_INFINITY;
  for (let asked = options; ; ) {
    const { entries, next: from, revision } = await ask(deliver(), asked, false);
    const next = from.length === 0 ? undefined : ownBytes(from);
    left -= entries.length;
    const isLast = next === undefined || left <= 0;
    if (entries.length > 0 || isLast) yield { entries: entries.map(ownEntry), next, revision };
    if (isLast) return;
    asked = { ...options, from: next, revision, ...(Number.isFinite(left) && { limit: left }) };
  }
}

async function ask(delivery: Delivery, options: KvEntriesOptions, isOneKey: boolean): Promise<KvEntriesOk> {
  const { values, separator, reverse, from = "" } = options;
  const span = boundsOf(options);
  // On the wire, an empty span would mean its start.
  const isEmpty = !isOneKey && span.end.length > 0 && Buffer.compare(span.start, span.end) === 0;
  const { result } = await delivery.carryOut(KV_ENTRIES, {
    span: isEmpty ? { start: Uint8Array.of(1), end: Uint8Array.of(0) } : span,
    flags:
      KV_WITH_LEASE_NAMES |
      (values === true ? KV_WITH_VALUES : 0) |
      (separator === undefined ? 0 : KV_BY_LEVEL) |
      (reverse === true ? KV_BACKWARDS : 0),
    separator: separator === undefined ? 0 : separatorOf(separator),
    limit: limitOf(options),
    revision: revisionOf(options),
    consistency: consistencyOf(options),
    from: boundBytes("from", from),
  });
  if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  return result.ok;
}

function ownEntry({ pair, valueSize: size, lease: name, ttlMs, leftMs }: WireEntry): KvEntry {
  const { key, value, createRevision, modRevision, keyVersion } = ownPair(pair);
  const id = name.some((byte) => byte !== 0) ? Buffer.from(name).toString("hex") : undefined;
  const lease = ttlMs === 0 ? undefined : { id, ttlMs, leftMs };
  return { key, value, createRevision, modRevision, keyVersion, size, isLevel: modRevision === 0, lease };
}

export async function* listHistory(
  deliver: Deliver,
  key: KvBytes,
  options: KvHistoryOptions,
): AsyncGenerator<KvHistoryPage, void> {
  let left = OF_HISTORY.check(options).limit ?? Number.POSITIVE_INFINITY;
  const asked = { key: keyBytes(key), consistency: consistencyOf(options) };
  for (let revision = revisionOf(options); ; ) {
    const delivery = deliver();
    const limit = Number.isFinite(left) ? limitOf({ limit: left }) : 0;
    const { result } = await delivery.carryOut(KV_HISTORY, { ...asked, limit, revision });
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    const { events, next, cutOff: isCutOff } = result.ok;
    const changes = events.map(
      ({ kind, pair }): KvVersion => ({
        kind: kind === KvEventKind.KV_EVENT_PUT ? "put" : "delete",
        ...ownPair(pair),
      }),
    );
    yield { changes, next: next || undefined, isCutOff };
    left -= events.length;
    if (next === 0 || left <= 0) return;
    revision = next;
  }
}
