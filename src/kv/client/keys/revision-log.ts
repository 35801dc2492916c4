import { kindOf } from "../../../base/options.ts";
import {
  KV_LOG,
  KV_LOG_LOCKS,
  KV_LOG_VALUES,
  KV_USER_MAX,
  type KvEvent,
  KvEventKind,
  type KvLogArgs,
  type KvSpan,
  KvStatus,
} from "../../gen/kv.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvReadOptions } from "../arguments/call-options.ts";
import { type KvBytes, keyBytes } from "../arguments/key-value-bytes.ts";
import { type KnownOptions, knownOptions, READ_NAMES, SPAN_NAMES } from "../arguments/known-options.ts";
import { boundsOf, checkedInteger, consistencyOf, limitOf, revisionOf } from "../arguments/read-arguments.ts";
import type { Delivery } from "../calls/delivery.ts";
import { type KvPair, ownPair } from "./results.ts";
import { type KvChangeStamp, ownStamp, timeMsOf } from "./stamps.ts";

export interface KvLogOptions extends KvReadOptions {
  /** The newest revision to list. To continue a log, pass the `next` of a page. Default: the current revision. */
  readonly revision?: number | undefined;
  /** Lists only the revisions that are greater than this one. */
  readonly after?: number | undefined;
  /** Lists the changes of this key. It cannot be combined with a key range. Default: all keys that you may read. */
  readonly key?: KvBytes | undefined;
  /** Lists the changes of the keys with this prefix. */
  readonly prefix?: KvBytes | undefined;
  /** The first key of a key range. */
  readonly start?: KvBytes | undefined;
  /** The end of a key range, which is not included. */
  readonly end?: KvBytes | undefined;
  /** Lists only the changes at or after this time. A number is in milliseconds since 1970. */
  readonly since?: Date | number | undefined;
  /** Lists only the changes at or before this time. */
  readonly until?: Date | number | undefined;
  /** Lists only the changes of this user. */
  readonly user?: string | undefined;
  /** Whether to return the new and the previous values. Default: false. */
  readonly values?: boolean | undefined;
  /** Whether to include the changes of lock entries. Default: false. */
  readonly withLocks?: boolean | undefined;
  /** The maximum number of revisions to return. Default: all. */
  readonly limit?: number | undefined;
}

export const LOG_OPTIONS: KnownOptions = knownOptions<KvLogOptions>({
  key: "value",
  ...SPAN_NAMES,
  after: "value",
  since: "value",
  until: "value",
  user: "value",
  values: "flag",
  withLocks: "flag",
  limit: "value",
  ...READ_NAMES,
});

/** A change in the log. For a deletion, the value is empty, and `createRevision` and `keyVersion` are 0. */
export interface KvLogChange<Value = Buffer<ArrayBuffer>> extends KvPair<Value> {
  readonly kind: "put" | "delete";
  /**
   * The pair before the change, if the option `values` is set. It is undefined for a new key, whose `keyVersion` is 1. It
   * is also left out if the revision replaced more data than fits in a response; read it at the revision before.
   */
  readonly previous: KvPair<Value> | undefined;
}

/** A revision, with its changes of the selected keys. */
export interface KvLogEntry<Value = Buffer<ArrayBuffer>> extends KvChangeStamp {
  readonly revision: number;
  readonly changes: readonly KvLogChange<Value>[];
}

/** One page of revisions, newest first. The server's work per page is limited, so a page can be empty. */
export interface KvLogPage<Value = Buffer<ArrayBuffer>> {
  readonly entries: readonly KvLogEntry<Value>[];
  /** The `revision` at which the log continues, or undefined if there are no older changes. */
  readonly next: number | undefined;
  /** True on the last page if older changes were compacted, or have no time and author to compare with the options. */
  readonly isCutOff: boolean;
}

/**
 * @param deliver  creates the `Delivery` for one page, which has its own full timeout
 * @param spans  the keys to list, in place of those that the options select
 */
export async function* listLog(
  deliver: () => Delivery,
  options: KvLogOptions,
  spans?: readonly KvSpan[],
): AsyncGenerator<KvLogPage, void> {
  let args = logArgsOf(LOG_OPTIONS.check(options), spans);
  let left = options.limit ?? Number.POSITIVE_INFINITY;
  for (;;) {
    const delivery = deliver();
    const { result } = await delivery.carryOut(KV_LOG, args);
    if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
    const { next, cutOff: isCutOff } = result.ok;
    const entries = result.ok.entries.map(({ revision, stamp, events }) => ({
      revision,
      ...ownStamp(stamp),
      changes: events.map(ownChange),
    }));
    left -= entries.length;
    yield { entries, next: next || undefined, isCutOff };
    if (next === 0 || left <= 0) return;
    args = { ...args, revision: next, limit: Number.isFinite(left) ? limitOf({ limit: left }) : 0 };
  }
}

function logArgsOf(options: KvLogOptions, spans: readonly KvSpan[] | undefined): KvLogArgs {
  const { after = 0, since, until, values, withLocks } = options;
  return {
    spans: spans ?? [spanOf(options)],
    flags: (values === true ? KV_LOG_VALUES : 0) | (withLocks === true ? KV_LOG_LOCKS : 0),
    limit: limitOf(options),
    revision: revisionOf(options),
    after: checkedInteger("after", after),
    sinceMs: since === undefined ? null : timeMsOf("since", since),
    untilMs: until === undefined ? null : timeMsOf("until", until),
    user: userOf(options),
    consistency: consistencyOf(options),
  };
}

function spanOf(options: KvLogOptions): KvSpan {
  const { key, prefix, start, end } = options;
  if (key !== undefined) {
    if ((prefix ?? start ?? end) !== undefined)
      throw new ArgumentError("key cannot be combined with prefix, start or end");
    return { start: keyBytes(key), end: keyBytes(key) };
  }
  const span = boundsOf(options);
  // On the wire, equal bounds select a single key, so an empty range is sent with reversed bounds.
  const isEmpty = span.end.length > 0 && Buffer.compare(span.start, span.end) === 0;
  return isEmpty ? { start: Uint8Array.of(1), end: Uint8Array.of(0) } : span;
}

function userOf({ user }: KvLogOptions): string {
  if (user === undefined) return "";
  if (typeof user !== "string") throw new TypeError(`user must be a string; got ${kindOf(user)}`);
  const bytes = Buffer.byteLength(user);
  if (bytes > 0 && bytes <= KV_USER_MAX) return user;
  throw new ArgumentError(`user must have between 1 and ${KV_USER_MAX} bytes; got ${bytes}`);
}

function ownChange({ kind, pair, previous }: KvEvent): KvLogChange {
  return {
    kind: kind === KvEventKind.KV_EVENT_PUT ? "put" : "delete",
    ...ownPair(pair),
    previous: previous === null ? undefined : ownPair(previous),
  };
}
