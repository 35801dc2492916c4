import type { Clock } from "../platform/ports.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { toLatin1 } from "../protocol/model/latin1.ts";

/** A key range with more keys than this is worth splitting into smaller windows. */
export const WINDOW_KEYS_MAX = 4_000;
/** When a key range is split, neighbouring sub-ranges are merged until they have this many keys. */
const WINDOW_KEYS_MIN = 1_000;
const POINTS_MAX = 10_000;
/**
 * The cached split points of key ranges are dropped this long after the last split, because the keys may have changed.
 */
const POINTS_LIFETIME_MS = 60_000;

/**
 * The parameters of `candidatesIn`. They give at most 96 candidate split points, so that one request can count them.
 */
const FINE_STEPS = [1, 2, 3, 4, 6, 8, 16, 32, 64];
const FINE_BYTES = 7;
const COARSE_BYTES = 32;

/**
 * Keys that divide large ranges into windows of a few thousand keys.
 *
 * etcd visits every key of a requested range, whatever the limit. If each page asked for the rest of its range, a
 * listing would take quadratic time. A page therefore asks only for the keys up to the next split point. The points
 * affect only the cost: any set of points gives the same results.
 */
export class SplitPoints {
  private readonly clock: Clock;
  private readonly splitting = new Map<string, Promise<void>>();
  /** The split points, in ascending order. */
  private points: Uint8Array[] = [];
  private expiresMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns the first `count` windows of a span, or the last if `isBackwards`, and what remains of the span. */
  take(span: KeySpan, count: number, isBackwards: boolean): { window: KeySpan; rest?: KeySpan } {
    if (this.points.length > 0 && this.clock.nowMs() > this.expiresMs) this.points = [];
    const { start, end } = span;
    const first = this.countWhile((point) => Buffer.compare(point, start) <= 0);
    const beyond = this.countWhile((point) => isBefore(point, end));
    if (beyond - first < count) return { window: span };
    const point = this.points[isBackwards ? beyond - count : first + count - 1]!;
    const lower = { start, end: point };
    const upper = { start: point, end };
    return isBackwards ? { window: upper, rest: lower } : { window: lower, rest: upper };
  }

  /**
   * Adds points inside a window. The counted parts do not overlap, so etcd visits each key once, and reads no values.
   * @param window  must start with a key that exists
   */
  split(window: KeySpan, countEach: (parts: readonly KeySpan[]) => Promise<number[]>): Promise<void> {
    const name = toLatin1(window.start);
    let splitting = this.splitting.get(name);
    if (splitting === undefined) {
      const candidates = candidatesIn(window);
      splitting = countEach(candidates.map((end, at) => ({ start: candidates[at - 1] ?? window.start, end })))
        .then((counts) => this.add(candidates, counts))
        .finally(() => this.splitting.delete(name));
      this.splitting.set(name, splitting);
    }
    return splitting;
  }

  private add(candidates: readonly Uint8Array[], counts: readonly number[]): void {
    if (this.points.length > POINTS_MAX) this.points = [];
    this.expiresMs = this.clock.nowMs() + POINTS_LIFETIME_MS;
    let keys = 0;
    for (const [at, count] of counts.entries()) {
      keys += count;
      // Put a split point just before a sub-range with many keys, so that splitting it further starts from one of its
      // own keys.
      const precedesLargePart = (counts[at + 1] ?? Number.POSITIVE_INFINITY) > WINDOW_KEYS_MIN;
      if (keys < (precedesLargePart ? 1 : WINDOW_KEYS_MIN)) continue;
      keys = 0;
      const candidate = candidates[at]!;
      this.points.splice(
        this.countWhile((point) => Buffer.compare(point, candidate) < 0),
        0,
        candidate,
      );
    }
  }

  /** Counts the leading points that satisfy the predicate, by binary search. */
  private countWhile(predicate: (point: Uint8Array) => boolean): number {
    let low = 0;
    let high = this.points.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (predicate(this.points[middle]!)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/**
 * Returns keys at growing distances from the start of the window. Each increases one byte of the start key:
 * the first bytes that can vary in several steps, and a sample of the later bytes by one.
 */
function candidatesIn({ start, end }: KeySpan): Uint8Array[] {
  let common = 0;
  while (common < start.length && start[common] === end[common]) common += 1;
  const candidates: Uint8Array[] = [];
  const stride = Math.ceil((start.length - common) / COARSE_BYTES);
  for (let at = start.length; at >= common; at--) {
    const isFine = at < common + FINE_BYTES;
    if (!isFine && at % stride !== 0) continue;
    for (const step of isFine ? FINE_STEPS : [1]) {
      const byte = (start[at] ?? 0) + step;
      if (byte <= 0xff) candidates.push(Uint8Array.of(...start.subarray(0, at), byte));
    }
  }
  return candidates.filter((candidate) => isBefore(candidate, end));
}

function isBefore(key: Uint8Array, end: Uint8Array): boolean {
  return end.length === 0 || Buffer.compare(key, end) < 0;
}
