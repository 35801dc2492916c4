import type { KeySpan } from "./arguments.ts";

/** The first key after all that begin with `prefix`; empty: there is none. */
export function endOfPrefix(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  // A copy: `slice` of a Buffer would be a view.
  const end = Uint8Array.from(prefix.subarray(0, length));
  if (length > 0) end[length - 1]! += 1;
  return end;
}

/** The first key after this one. */
export function keyAfter(key: Uint8Array): Buffer {
  return Buffer.concat([key], key.length + 1);
}

/** In KV_WATCH and KV_ENTRIES, a span whose end equals its start means that one key. */
export function keyOrSpan({ start, end }: KeySpan): KeySpan {
  return { start, end: end.length > 0 && Buffer.compare(start, end) === 0 ? keyAfter(start) : end };
}
