import { endOfPrefix } from "../key-prefix.ts";
import type { KeySpan } from "../procedures.ts";
import { toLatin1 } from "./latin1.ts";

/** A span with one character for each key byte. `end` is exclusive; empty means no upper bound. */
interface TextSpan {
  readonly start: string;
  readonly end: string;
}

interface Range<Owner> extends TextSpan {
  readonly owners: Set<Owner>;
}

/** Whether the span means only its start key, as `idl/kv.x` defines for KV_WATCH. */
export function isSingleKey({ start, end }: KeySpan): boolean {
  return end.length > 0 && Buffer.compare(start, end) === 0;
}

function has({ start, end }: TextSpan, key: string): boolean {
  return key >= start && (end === "" || key < end);
}

/** Tells whether one of the spans has a key. */
export function spanMatcher(spans: readonly KeySpan[]): (key: Uint8Array) => boolean {
  const keys = new Set(spans.filter(isSingleKey).map(({ start }) => toLatin1(start)));
  const ranges = spans.filter((span) => !isSingleKey(span)).map(textOf);
  return (key) => {
    const text = toLatin1(key);
    return keys.has(text) || ranges.some((range) => has(range, text));
  };
}

function textOf({ start, end }: KeySpan): TextSpan {
  return { start: toLatin1(start), end: toLatin1(end) };
}

/**
 * Finds the owners of the spans that contain a key. Single keys and prefixes are looked up at a cost
 * independent of their number. Other spans are scanned, each once, however many owners it has.
 */
export class SpanIndex<Owner> {
  private readonly keys = new Map<string, Set<Owner>>();
  /** By their lengths, of which there are few. */
  private readonly prefixes = new Map<number, Map<string, Set<Owner>>>();
  private readonly ranges = new Map<string, Range<Owner>>();

  add(span: KeySpan, owner: Owner): void {
    const { start, end } = textOf(span);
    if (isSingleKey(span)) {
      addTo(this.keys, start, owner);
    } else if (isPrefix(span)) {
      const ofLength = this.prefixes.get(start.length) ?? new Map<string, Set<Owner>>();
      this.prefixes.set(start.length, ofLength);
      addTo(ofLength, start, owner);
    } else {
      const name = nameOf({ start, end });
      const range = this.ranges.get(name) ?? { start, end, owners: new Set() };
      this.ranges.set(name, range);
      range.owners.add(owner);
    }
  }

  delete(span: KeySpan, owner: Owner): void {
    const { start, end } = textOf(span);
    if (isSingleKey(span)) {
      deleteFrom(this.keys, start, owner);
    } else if (isPrefix(span)) {
      const ofLength = this.prefixes.get(start.length);
      if (ofLength === undefined) return;
      deleteFrom(ofLength, start, owner);
      if (ofLength.size === 0) this.prefixes.delete(start.length);
    } else {
      const name = nameOf({ start, end });
      const range = this.ranges.get(name);
      range?.owners.delete(owner);
      if (range?.owners.size === 0) this.ranges.delete(name);
    }
  }

  /**
   * Calls `visit` for the owner of each span that contains the key, so possibly several times for one owner.
   * `visit` may delete owners.
   */
  forEach(key: Uint8Array, visit: (owner: Owner) => void): void {
    const text = toLatin1(key);
    this.keys.get(text)?.forEach(visit);
    for (const [length, ofLength] of this.prefixes)
      if (length <= text.length) ofLength.get(text.slice(0, length))?.forEach(visit);
    for (const range of this.ranges.values()) if (has(range, text)) range.owners.forEach(visit);
  }
}

function isPrefix({ start, end }: KeySpan): boolean {
  return Buffer.compare(endOfPrefix(start), end) === 0;
}

/** A name that is unique to the span. */
function nameOf({ start, end }: TextSpan): string {
  return `${start.length} ${start}${end}`;
}

function addTo<Owner>(index: Map<string, Set<Owner>>, text: string, owner: Owner): void {
  const owners = index.get(text);
  if (owners === undefined) index.set(text, new Set([owner]));
  else owners.add(owner);
}

function deleteFrom<Owner>(index: Map<string, Set<Owner>>, text: string, owner: Owner): void {
  const owners = index.get(text);
  owners?.delete(owner);
  if (owners?.size === 0) index.delete(text);
}
