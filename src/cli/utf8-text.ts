import { isUtf8 } from "node:buffer";

/**
 * Decodes UTF-8, or returns undefined if the bytes are not UTF-8 text. NUL bytes are rejected although they are valid,
 * because they indicate binary data, or UTF-16 without a byte order mark.
 */
export function utf8Text(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) && !bytes.includes(0) ? Buffer.from(bytes).toString("utf8") : undefined;
}
