// `Buffer` is imported because the global is a getter, which is too slow to call for each pair of a range.
import { Buffer, isUtf8 } from "node:buffer";

/** Bytes as a field of a JSON object: `{ key: "a" }` for text, `{ keyHex: "ff" }` for other bytes or with `isHex`. */
export function jsonData(name: string, bytes: Uint8Array, isHex: boolean = false): Record<string, string> {
  const text = isHex ? undefined : textIfUtf8(bytes);
  return text === undefined ? { [`${name}Hex`]: hexOf(bytes) } : { [name]: text };
}

/** Decodes UTF-8, and keeps a byte order mark. Returns undefined for any other bytes. */
export function textIfUtf8(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? Buffer.prototype.toString.call(bytes) : undefined;
}

export function hexOf(bytes: Uint8Array): string {
  return Buffer.prototype.toString.call(bytes, "hex");
}
