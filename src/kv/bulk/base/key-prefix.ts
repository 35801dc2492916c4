import { keyAfter } from "../../client/arguments/key-value-bytes.ts";
import type { KeySpan } from "../../protocol/arguments.ts";

/** Replaces the prefix `from` of a key with `to`. Either can be empty. */
export interface PrefixChange {
  readonly from: Buffer;
  readonly to: Buffer;
}

export function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (key[at] !== prefix[at]) return false;
  return true;
}

/** Replaces the key's prefix `from` with `to`. The key must start with `from`. */
export function withPrefixChanged(key: Buffer, { from, to }: PrefixChange): Buffer {
  const rest = from.length === 0 ? key : key.subarray(from.length);
  return to.length === 0 ? rest : Buffer.concat([to, rest]);
}

/** Whether one of the key ranges contains a key, or all keys from it up to `end`. */
export function isInRanges(
  ranges: readonly KeySpan[],
  key: Uint8Array,
  end: Uint8Array = keyAfter(key),
): boolean {
  return ranges.some(
    (range) =>
      Buffer.compare(key, range.start) >= 0 &&
      (range.end.length === 0 || Buffer.compare(end, range.end) <= 0),
  );
}

/** Returns the smallest key range that contains all the keys. */
export function spanAround(keys: readonly Uint8Array[]): { start: Uint8Array; end: Uint8Array } {
  let first = keys[0]!;
  let last = first;
  for (const key of keys) {
    if (Buffer.compare(key, last) > 0) last = key;
    else if (Buffer.compare(key, first) < 0) first = key;
  }
  return { start: first, end: keyAfter(last) };
}
