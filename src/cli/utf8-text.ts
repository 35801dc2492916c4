import { isUtf8 } from "node:buffer";

/**
 * The text that bytes are in UTF-8; undefined if they are not. A NUL, which is UTF-8 by the letter, says that
 * it is UTF-16 without the mark at its beginning, or no text at all.
 */
export function utf8Text(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) && !bytes.includes(0) ? Buffer.from(bytes).toString("utf8") : undefined;
}
