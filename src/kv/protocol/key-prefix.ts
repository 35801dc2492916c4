import type { KeySpan } from "./arguments.ts";

/** Returns the exclusive end of the range of keys with `prefix`, or an empty array if the range is unbounded. */
export function endOfPrefix(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  // Copy with `Uint8Array.from`, because `slice` of a Buffer would return a view.
  const end = Uint8Array.from(prefix.subarray(0, length));
  if (length > 0) end[length - 1]! += 1;
  return end;
}

/** Returns the immediate successor of `key`, by appending a zero byte. */
export function keyAfter(key: Uint8Array): Buffer {
  return Buffer.concat([key], key.length + 1);
}

/** Converts a span of KV_WATCH or KV_ENTRIES, where equal bounds mean a single key, to an ordinary key range. */
export function keyOrSpan({ start, end }: KeySpan): KeySpan {
  return { start, end: end.length > 0 && Buffer.compare(start, end) === 0 ? keyAfter(start) : end };
}
