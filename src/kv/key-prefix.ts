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
