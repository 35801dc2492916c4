import {
  KV_BACKWARDS,
  KV_BY_LEVEL,
  KV_LEASE_MIN_MS,
  KV_LOCK_MARK,
  KV_ONLY_LOCKS,
  KV_TIMES_IN_SECONDS,
  KV_TTL_UNKNOWN,
  KV_WITH_LEASE_NAMES,
  KV_WITH_VALUES,
  KV_WITHOUT_LOCKS,
  type KvEntriesArgs,
  type KvEntry,
  type KvListArgs,
  KvListWhat,
} from "../../gen/kv.ts";
import { keyOrSpan } from "../key-prefix.ts";
import { cappedTime } from "../lease.ts";
import type { Pair } from "./pairs.ts";

/** Builds the entries of a KV_ENTRIES response according to the request's flags. */

export type EntryLease = Pick<KvEntry, "lease" | "ttlMs" | "leftMs">;

const NO_VALUE = new Uint8Array(0);
export const NO_LEASE_NAME: Uint8Array = new Uint8Array(8);
const NO_LEASE: EntryLease = { lease: NO_LEASE_NAME, ttlMs: 0, leftMs: 0 };
/** The lease of a value that has since expired or been replaced. Its name and its times are no longer known. */
export const PAST_LEASE: EntryLease = { ...NO_LEASE, ttlMs: KV_LEASE_MIN_MS };
export const UNKNOWN_LEASE: EntryLease = { ...NO_LEASE, ttlMs: KV_TTL_UNKNOWN };
/** The fraction of an omitted value's size that counts towards the response limit, because it is still read. */
export const UNSENT_SHARE: number = 1 / 16;

/** Converts KV_ENTRIES arguments to the KV_LIST arguments that select the same keys. */
export function listOf({ span, flags, ...rest }: KvEntriesArgs): KvListArgs {
  const what = flags & KV_BY_LEVEL ? KvListWhat.KV_LIST_LEVELS : KvListWhat.KV_LIST_PAIRS;
  return { ...rest, span: keyOrSpan(span), what, backwards: (flags & KV_BACKWARDS) !== 0 };
}

/** The keys that a listing has: all, only data, or only lock entries. */
export type Selection = "all" | "data" | "locks";

export function selectionOf({ flags }: KvEntriesArgs): Selection {
  if (flags & KV_WITHOUT_LOCKS) return "data";
  return flags & KV_ONLY_LOCKS ? "locks" : "all";
}

export function pairEntry(flags: number, pair: Pair, lease?: EntryLease): KvEntry {
  return {
    pair: flags & KV_WITH_VALUES ? pair : withoutValue(pair),
    valueSize: pair.value.length,
    ...shownLease(flags, lease),
  };
}

export function withoutValue({ key, createRevision, modRevision, keyVersion }: Pair): Pair {
  return { key, value: NO_VALUE, createRevision, modRevision, keyVersion };
}

/** Returns the lease fields of an entry, in the form that the flags select. */
export function shownLease(flags: number, owner: EntryLease | undefined): EntryLease {
  if (owner === undefined) return NO_LEASE;
  const unitMs = flags & KV_TIMES_IN_SECONDS ? 1_000 : 1;
  return {
    lease: flags & KV_WITH_LEASE_NAMES ? owner.lease : NO_LEASE_NAME,
    ttlMs: cappedTime(Math.ceil(owner.ttlMs / unitMs)),
    leftMs: cappedTime(Math.ceil(owner.leftMs / unitMs)),
  };
}

export function levelEntry(key: Uint8Array): KvEntry {
  return pairEntry(0, { key, value: NO_VALUE, createRevision: 0, modRevision: 0, keyVersion: 0 });
}

export function weightOf({ pair, valueSize }: KvEntry): number {
  return pair.key.length + Math.max(pair.value.length, (valueSize & ~KV_LOCK_MARK) * UNSENT_SHARE);
}

/** Returns the entry with the mark that KV_MARK_LOCKS asks for. */
export function markedAsLock(entry: KvEntry): KvEntry {
  return { ...entry, valueSize: entry.valueSize | KV_LOCK_MARK };
}
