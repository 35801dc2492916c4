/* The rules for the times and authors of changes that both engines share. */
import {
  KV_EVENTS_MAX,
  KV_USER_MAX,
  KvAuthorKind,
  type KvLogArgs,
  type KvLogEntry,
  type KvStamp,
} from "../../gen/kv.ts";
import { PAIR_BYTES } from "./events.ts";
import { bytesOf } from "./pairs.ts";

/** The most that an entry of KV_LOG needs besides its events. */
export const STAMP_BYTES: number = KV_USER_MAX + 32;

export const UNKNOWN_STAMP: KvStamp = { timeMs: null, author: { kind: KvAuthorKind.KV_AUTHOR_UNKNOWN } };

/** Whether a log is filtered by time or by user. */
export function needsStamps({ sinceMs, untilMs, user }: KvLogArgs): boolean {
  return sinceMs !== null || untilMs !== null || user !== "";
}

/** Returns the maximum number of revisions in the response to KV_LOG. */
export function logLimitOf({ limit }: KvLogArgs): number {
  return Math.min(limit || KV_EVENTS_MAX, KV_EVENTS_MAX);
}

/** Returns an upper bound for the encoded size of an entry of KV_LOG. */
export function logEntryBytes({ events }: KvLogEntry): number {
  return events.reduce(
    (sum, { pair, previous }) => sum + 2 * PAIR_BYTES + bytesOf(pair) + bytesOf(previous),
    STAMP_BYTES,
  );
}
