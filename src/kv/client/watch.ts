import { KV_WATCH, type KvEvent, KvEventKind, KvStatus } from "../gen/kv.ts";
import type { KeySpan } from "../procedures.ts";
import type { KvCallOptions, KvRangeOptions } from "./call-options.ts";
import { Delivery } from "./delivery.ts";
import { type KvBytes, keyAfter, keyBytes } from "./key-value-bytes.ts";
import { boundsOf, checkedInteger } from "./read-arguments.ts";
import { type KvPair, type KvRange, ownPair } from "./results.ts";
import type { WatchLine, WatchLines } from "./watch-lines.ts";

/** Which changes to watch. Default: all. */
export interface KvWatchOptions extends KvCallOptions {
  /** Only changes of this key. */
  readonly key?: KvBytes;
  /** Only changes of keys that begin with this. */
  readonly prefix?: KvBytes;
  /** Only changes of this key and the keys after it. */
  readonly start?: KvBytes;
  /** The end of the watched range, exclusive. */
  readonly end?: KvBytes;
  /**
   * The first revision to watch; to resume after a change, its `modRevision` + 1. Default: changes made after
   * a server receives the first call, which is sent when iteration starts.
   */
  readonly from?: number;
  /** Start with the current pairs, in key order, then continue with changes. */
  readonly withState?: boolean;
}

/** A change of a key; `modRevision` is the store's revision that it made. */
export interface KvChange extends KvPair {
  /** `state`: a pair that existed at the start (`withState`). A `delete` has only a key and `modRevision`. */
  readonly kind: "state" | "put" | "delete";
}

/** How long a server is asked to wait for a change. */
const WAIT_MS = 20_000;
/** How much longer than that an answer may take before another server is asked. */
const ANSWER_MS = 5_000;

type WatchPlan = KvWatchOptions & { readonly timeoutMs: number };
type Pages = (range: KvRangeOptions) => AsyncIterable<KvRange>;

/** @throws RangeError, KvLimitError for options that make no sense */
export function watchChanges(
  pages: Pages,
  lines: WatchLines,
  plan: WatchPlan,
): AsyncGenerator<KvChange, void> {
  const left = new AbortController();
  const span = spanOf(plan);
  if (plan.from !== undefined && plan.withState === true)
    throw new RangeError("from: not together with withState");
  const from = checkedInteger("from", plan.from ?? 0);
  const signal = plan.signal === undefined ? left.signal : AbortSignal.any([plan.signal, left.signal]);
  const changes = tell(pages, lines, { ...plan, from, signal }, span, left.signal);
  const end = changes.return.bind(changes);
  // Without this, leaving the loop would wait for the next change.
  changes.return = (value) => {
    left.abort();
    return end(value);
  };
  return changes;
}

async function* tell(
  pages: Pages,
  lines: WatchLines,
  plan: WatchPlan & { readonly from: number },
  span: KeySpan,
  left: AbortSignal,
): AsyncGenerator<KvChange, void> {
  const line = lines.take();
  let { from } = plan;
  try {
    if (plan.withState === true) {
      const { timeoutMs, signal, key } = plan;
      const range = key === undefined ? span : { start: span.start, end: keyAfter(span.start) };
      for await (const { pairs, revision } of pages({ ...range, timeoutMs, signal: signal! })) {
        for (const pair of pairs) yield { kind: "state", ...pair };
        from = revision + 1;
      }
    }
    for (;;) {
      const { events, next } = await ask(line, plan, span, from);
      for (const event of events) yield changeOf(event);
      from = next;
    }
  } catch (error) {
    if (!left.aborted) throw error;
  } finally {
    lines.giveBack(line);
  }
}

async function ask(
  { servers }: WatchLine,
  { timeoutMs, signal }: WatchPlan,
  span: KeySpan,
  from: number,
): Promise<{ readonly events: readonly KvEvent[]; readonly next: number }> {
  const limits = { timeoutMs, tryTimeoutMs: ANSWER_MS, waitMs: WAIT_MS, signal, isWrite: false };
  const delivery = new Delivery(servers, limits);
  const asked = { cluster: servers.cluster, from, spans: [span], flags: 0, waitMs: WAIT_MS, gatherMs: 0 };
  const { result } = await delivery.carryOut(KV_WATCH, asked);
  if (result.status === KvStatus.KV_OK) return result.ok;
  throw delivery.refusal(result);
}

function spanOf({ key, ...bounds }: KvWatchOptions): KeySpan {
  if (key === undefined) {
    const span = boundsOf(bounds);
    // On the wire that is a single key.
    if (span.end.length > 0 && Buffer.compare(span.start, span.end) >= 0)
      throw new RangeError("end: must come after start");
    return span;
  }
  if (bounds.prefix !== undefined || bounds.start !== undefined || bounds.end !== undefined)
    throw new RangeError("key: not together with prefix, start or end");
  const start = keyBytes(key);
  return { start, end: start };
}

function changeOf({ kind, pair }: KvEvent): KvChange {
  return { kind: kind === KvEventKind.KV_EVENT_PUT ? "put" : "delete", ...ownPair(pair) };
}
