import { isUtf8 } from "node:buffer";
import { quoteData } from "../../base/quote-data.ts";
import { CommandFailure, ExitCode } from "../exit-codes.ts";

export { jsonData } from "../../base/json-data.ts";
export { escapeControls, formatData, quoteData } from "../../base/quote-data.ts";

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

/** Whether the bytes are safe to print on a terminal: UTF-8 with no control characters or bidirectional controls, except tabs and newlines. */
export function isPrintable(bytes: Buffer): boolean {
  return isUtf8(bytes) && !/[^\P{Cc}\t\n]|\p{Bidi_Control}/u.test(bytes.toString());
}

export function keyNotFound(keys: readonly Uint8Array[], isHex: boolean, revision?: number): CommandFailure {
  const when = revision === undefined ? "" : ` at revision ${revision}`;
  const names = keys.map((key) => quoteData(key, isHex)).join(", ");
  return new CommandFailure(ExitCode.NO, `key not found${when}: ${names}`, "NOT_FOUND");
}
