/** Of a text that begins with ASCII or a byte order mark: a zero byte tells UTF-16 too. */
export function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff || second === 0) return "utf-16le";
  return first === 0xfe || first === 0 ? "utf-16be" : "utf-8";
}
