import { isUtf8 } from "node:buffer";
import { CommandFailure, ExitCode } from "../exit-codes.ts";

export { jsonData } from "../../base/json-data.ts";

/**
 * Node puts this character in the place of each byte of the command line that is not UTF-8. The byte itself
 * is lost.
 */
const REPLACEMENT = "\ufffd";

/**
 * Converts a key or value from the command line to bytes.
 * @throws CommandFailure USAGE if the text is invalid hex or, without `isHex`, was not valid UTF-8
 */
export function parseData(text: string, isHex: boolean): Uint8Array {
  if (!isHex && text.includes(REPLACEMENT)) {
    throw new CommandFailure(
      ExitCode.USAGE,
      "a key or value on the command line must be UTF-8, without U+FFFD: write it in hex, with --hex, or give a value on standard input, with -",
    );
  }
  if (!isHex) return Buffer.from(text);
  if (/^([0-9a-fA-F]{2})*$/.test(text)) return Buffer.from(text, "hex");
  const shown = text.length > 40 ? `${text.slice(0, 40)}…` : text;
  throw new CommandFailure(
    ExitCode.USAGE,
    `"${shown}" is not hex: with --hex, write two digits 0-9 a-f for each byte`,
  );
}

/**
 * Converts the value of `--separator` to a byte. A slash is the default, and needs no hex.
 * @throws CommandFailure USAGE unless it is one byte long
 */
export function parseSeparator(text: string | undefined, isHex: boolean): number {
  const bytes = text === undefined || text === "/" ? Buffer.from("/") : parseData(text, isHex);
  if (bytes.length === 1) return bytes[0]!;
  throw new CommandFailure(ExitCode.USAGE, "--separator: must be one byte, such as :");
}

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

/** Whether the bytes are safe to print on a terminal: UTF-8 with no control characters except tabs and newlines. */
export function isPrintable(bytes: Buffer): boolean {
  return isUtf8(bytes) && !/[^\P{Cc}\t\n]/u.test(bytes.toString());
}

/** Formats a key or value for a message: escaped, quoted, and truncated if it is long. */
export function quoteData(bytes: Uint8Array, isHex: boolean): string {
  const text = formatData(Buffer.from(bytes), isHex);
  return `"${text.length > 80 ? `${text.slice(0, 80)}…` : text}"`;
}

export function keyNotFound(keys: readonly Uint8Array[], isHex: boolean, revision?: number): CommandFailure {
  const when = revision === undefined ? "" : ` at revision ${revision}`;
  const names = keys.map((key) => quoteData(key, isHex)).join(", ");
  return new CommandFailure(ExitCode.NO, `key not found${when}: ${names}`, "NOT_FOUND");
}

const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\\": "\\\\" };

function escaped(character: string): string {
  const code = character.charCodeAt(0).toString(16);
  return (
    ESCAPES[character] ?? (code.length > 2 ? `\\u${code.padStart(4, "0")}` : `\\x${code.padStart(2, "0")}`)
  );
}
