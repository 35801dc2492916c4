/** The length of a session id, which is the most frequent input and has a fast path. */
const SESSION_ID_BYTES = 8;

/** Converts bytes to a string with one character per byte. It can be a Map key, and sorts like the bytes. */
export function toLatin1(bytes: Uint8Array): string {
  // Session ids take a fast path in JavaScript, which is five times as fast as the native `latin1Slice`.
  if (bytes.length === SESSION_ID_BYTES) return ofSessionId(bytes);
  // Call `latin1Slice` directly on the Uint8Array, which saves creating a Buffer.
  return Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length);
}

function ofSessionId(id: Uint8Array): string {
  const code = String.fromCharCode;
  return code(id[0]!, id[1]!, id[2]!, id[3]!, id[4]!, id[5]!, id[6]!, id[7]!);
}

/** The bytes of a string that came from `toLatin1`. */
export function fromLatin1(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}
