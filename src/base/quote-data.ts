import { isUtf8 } from "node:buffer";

/**
 * Formats a key or value on one line. Control characters, line separators, bidirectional controls and backslashes are
 * escaped as in C (`\n`, `\x1b`, `\\`). If the data is not UTF-8, every non-ASCII byte is escaped too.
 */
export function formatData(bytes: Buffer, isHex: boolean): string {
  if (isHex) return bytes.toString("hex");
  if (isUtf8(bytes)) return bytes.toString().replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\\]/gu, escaped);
  return bytes.toString("latin1").replace(/[^\x20-\x7e]|\\/g, escaped);
}

/** Escapes the same control characters as `formatData`, but keeps backslashes, because the text can contain paths. */
export function escapeControls(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, escaped);
}

/** Formats a key or value for a message: escaped, quoted, and truncated if it is long. */
export function quoteData(bytes: Uint8Array, isHex: boolean): string {
  const text = formatData(Buffer.from(bytes), isHex);
  return `"${text.length > 80 ? `${text.slice(0, 80)}…` : text}"`;
}

const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\\": "\\\\" };

function escaped(character: string): string {
  const code = character.charCodeAt(0).toString(16);
  return (
    ESCAPES[character] ?? (code.length > 2 ? `\\u${code.padStart(4, "0")}` : `\\x${code.padStart(2, "0")}`)
  );
}
