import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, type KvRight, type KvWhoamiOk } from "../../gen/kv.ts";
import type { KeySpan } from "../arguments.ts";

/** Sorted key ranges that neither overlap nor adjoin. */
type Disjoint = readonly KeySpan[];

interface Spans {
  readonly granted: Disjoint;
  readonly denied: Disjoint;
}

/** One caller's effective permissions, merged into sorted key ranges so that each check is a binary search. */
export class Allowance {
  readonly mayAdminister: boolean;
  readonly mayWriteSomeKey: boolean;
  private readonly read: Spans;
  private readonly write: Spans;

  constructor(own: readonly KvRight[]) {
    const having = (may: number, denied: boolean): KvRight[] =>
      own.filter((right) => right.denied === denied && (right.may & may) !== 0);
    this.mayAdminister =
      having(KV_MAY_ADMINISTER, false).length > 0 && having(KV_MAY_ADMINISTER, true).length === 0;
    const spansFor = (needed: number): Spans => ({
      granted: joined(having(this.mayAdminister ? needed | KV_MAY_ADMINISTER : needed, false)),
      denied: joined(having(needed, true)),
    });
    this.read = spansFor(KV_MAY_READ);
    this.write = spansFor(KV_MAY_WRITE);
    this.mayWriteSomeKey = this.write.granted.some(
      (span) => uncovered(span, this.write.denied) !== undefined,
    );
  }

  /** See `Access.gapIn`. */
  gapIn(span: KeySpan, needed: number): KeySpan | undefined {
    const { granted, denied } = needed === KV_MAY_READ ? this.read : this.write;
    const denial = firstReaching(denied, span.start);
    return denial !== undefined && isBefore(denial.start, span) ? denial : uncovered(span, granted);
  }

  /** Returns the parts of a span that the caller may read, in order. */
  readableParts(span: KeySpan): KeySpan[] {
    const { granted, denied } = this.read;
    // Permissions can only change at the bounds of a grant or a denial.
    const bounds = [...granted, ...denied]
      .flatMap(({ start, end }) => [start, end])
      .filter((bound) => Buffer.compare(bound, span.start) > 0 && isBefore(bound, span))
      .sort(Buffer.compare);
    return [span.start, ...bounds]
      .map((start, at) => ({ start, end: bounds[at] ?? span.end }))
      .filter((part) => isBefore(part.start, part) && this.gapIn(part, KV_MAY_READ) === undefined);
  }
}

/** Whether a key comes before the end of a span. */
export function isBefore(key: Uint8Array, { end }: KeySpan): boolean {
  return end.length === 0 || Buffer.compare(key, end) < 0;
}

function joined(spans: readonly KeySpan[]): Disjoint {
  const all: KeySpan[] = [];
  const sorted = spans
    .filter((span) => isBefore(span.start, span))
    .sort((a, b) => Buffer.compare(a.start, b.start));
  for (const span of sorted) {
    const last = all.at(-1);
    if (last?.end.length === 0) break;
    if (last === undefined || Buffer.compare(span.start, last.end) > 0) all.push(span);
    else if (isBefore(last.end, span)) all[all.length - 1] = { start: last.start, end: span.end };
  }
  return all;
}

/** The first span that ends after the key. */
function firstReaching(spans: Disjoint, key: Uint8Array): KeySpan | undefined {
  let low = 0;
  let high = spans.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(key, spans[middle]!)) high = middle;
    else low = middle + 1;
  }
  return spans[low];
}

/** The rest of `span` from its first key that is in none of `covers`; undefined if they cover all of it. */
function uncovered(span: KeySpan, covers: Disjoint): KeySpan | undefined {
  const cover = firstReaching(covers, span.start);
  const isBegun = cover !== undefined && Buffer.compare(cover.start, span.start) <= 0;
  if (isBegun && cover.end.length === 0) return undefined;
  const start = isBegun ? cover.end : span.start;
  return isBefore(start, span) ? { start, end: span.end } : undefined;
}

/** Whether the caller that KV_WHOAMI describes may read every key of a span. */
export function mayRead({ unrestricted, rights }: KvWhoamiOk, span: KeySpan): boolean {
  return unrestricted || new Allowance(rights).gapIn(span, KV_MAY_READ) === undefined;
}
