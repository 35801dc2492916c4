import type { KeySpan } from "./arguments.ts";
import { endOfPrefix } from "./key-prefix.ts";

/** Describes a key, a prefix or a range for people. */
export function spanText({ start, end }: KeySpan): string {
  const isOneKey = end.length === start.length + 1 && end.at(-1) === 0 && end.indexOf(0) === start.length;
  if (isOneKey) return keyText(start);
  if (start.length === 0 && end.length === 0) return "all keys";
  if (start.length > 0 && Buffer.compare(endOfPrefix(start), end) === 0) return `${keyText(start)}...`;
  return `${keyText(start)} to ${end.length === 0 ? "the end" : keyText(end)}`;
}

/** Quotes a key for display, and escapes terminal control characters. */
function keyText(key: Uint8Array): string {
  return JSON.stringify(Buffer.from(key).toString()).replace(
    /[^\x20-\x7e\u00a1-\u1fff\u3000-\ud7ff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
