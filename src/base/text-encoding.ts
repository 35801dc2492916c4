/**
 * Detects UTF-8 or UTF-16 from the first two bytes of a text, which must begin with a byte order mark or an ASCII
 * character. A zero byte indicates UTF-16.
 */
export function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff || second === 0) return "utf-16le";
  return first === 0xfe || first === 0 ? "utf-16be" : "utf-8";
}
