import type { KeySpan } from "../procedures.ts";
import { type Interval, IntervalTree } from "./interval-tree.ts";
import { toLatin1 } from "./latin1.ts";

/** The end of an unbounded key range. It sorts after every key, because keys are latin1 strings. */
const AFTER_ALL_KEYS = "\u0100";

/** Whether the span means only its start key, as `idl/kv.x` defines for KV_WATCH. */
export function isSingleKey({ start, end }: KeySpan): boolean {
  return end.length > 0 && Buffer.compare(start, end) === 0;
}

function intervalOf(span: KeySpan): Interval {
  const start = toLatin1(span.start);
  if (isSingleKey(span)) return { start, end: `${start}\0` };
  return { start, end: span.end.length === 0 ? AFTER_ALL_KEYS : toLatin1(span.end) };
}

/** Returns a function that checks whether one of the spans contains a key. */
export function spanMatcher(spans: readonly KeySpan[]): (key: Uint8Array) => boolean {
  const tree = new IntervalTree<true>();
  for (const interval of spans.map(intervalOf)) if (!tree.get(interval)) tree.add(interval, true);
  return (key) => tree.containing(toLatin1(key)).length > 0;
}

/** Finds the owners of the spans that contain a key, in time that is logarithmic in the number of spans. */
export class SpanIndex<Owner> {
  private readonly tree = new IntervalTree<Set<Owner>>();

  /** Returns a copy of the span for `deleteInterval`, so that the caller need not keep the span's bytes. */
  add(span: KeySpan, owner: Owner): Interval {
    const interval = intervalOf(span);
    const owners = this.tree.get(interval);
    if (owners === undefined) this.tree.add(interval, new Set([owner]));
    else owners.add(owner);
    return interval;
  }

  delete(span: KeySpan, owner: Owner): void {
    this.deleteInterval(intervalOf(span), owner);
  }

  deleteInterval(interval: Interval, owner: Owner): void {
    const owners = this.tree.get(interval);
    owners?.delete(owner);
    if (owners?.size === 0) this.tree.delete(interval);
  }

  /**
   * Calls `visit` for the owner of each span that contains the key, so possibly several times for one owner.
   * `visit` may delete owners.
   */
  forEach(key: Uint8Array, visit: (owner: Owner) => void): void {
    for (const owners of this.tree.containing(toLatin1(key))) owners.forEach(visit);
  }
}
