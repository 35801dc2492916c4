import { XdrError } from "./errors.ts";

/*
 * An XDR string is bytes: ASCII in RFC 4506 §4.11, arbitrary in C. A JavaScript string is UTF-16. We decode
 * the bytes as UTF-8, and map each invalid byte to the lone surrogate U+DC00 plus the byte, which encodes
 * back to that byte. Python does the same for file names (PEP 383).
 */
const BYTES = 0xdc00;

/** The maximum number of code units per call of `String.fromCharCode`, whose arguments use stack space. */
const UNITS_MAX = 8192;

/** The character that TextDecoder substitutes for invalid UTF-8. Searching for it is cheaper than catching an error. */
const REPLACEMENT = "\ufffd";
const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Decodes bytes as UTF-8. Invalid bytes are preserved: {@link stringToBytes} gives them back.
 * `text.isWellFormed()` tells whether all of them were UTF-8.
 */
export function stringFromBytes(bytes: Uint8Array): string {
  const text = utf8.decode(bytes);
  return text.includes(REPLACEMENT) ? fromUnits(unitsOf(bytes)) : text;
}

/**
 * Encodes a string as UTF-8, restoring the invalid bytes that {@link stringFromBytes} preserved.
 * @throws XdrError `XDR_BAD_STRING` for a lone surrogate that does not represent such a byte
 */
export function stringToBytes(text: string, field?: string): Uint8Array<ArrayBuffer> {
  // Allocate for the worst case, which is three UTF-8 bytes per UTF-16 code unit.
  const bytes = new Uint8Array(3 * text.length);
  let end = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.codePointAt(at)!;
    if (code < 0x80) {
      bytes[end++] = code;
    } else if (code < 0x800) {
      bytes[end++] = 0xc0 | (code >> 6);
      bytes[end++] = continuation(code);
    } else if (code >= BYTES + 0x80 && code <= BYTES + 0xff) {
      bytes[end++] = code - BYTES;
    } else if (code >= 0xd800 && code <= 0xdfff) {
      throw new XdrError(
        "XDR_BAD_STRING",
        "string contains a lone surrogate and cannot be encoded as UTF-8",
        field,
      );
    } else if (code < 0x1_0000) {
      bytes[end++] = 0xe0 | (code >> 12);
      bytes[end++] = continuation(code >> 6);
      bytes[end++] = continuation(code);
    } else {
      bytes[end++] = 0xf0 | (code >> 18);
      bytes[end++] = continuation(code >> 12);
      bytes[end++] = continuation(code >> 6);
      bytes[end++] = continuation(code);
      at += 1;
    }
  }
  return bytes.subarray(0, end);
}

function continuation(bits: number): number {
  return 0x80 | (bits & 0x3f);
}

function fromUnits(units: Uint16Array): string {
  let text = "";
  for (let at = 0; at < units.length; at += UNITS_MAX) {
    text += Reflect.apply(String.fromCharCode, undefined, units.subarray(at, at + UNITS_MAX));
  }
  return text;
}

function unitsOf(bytes: Uint8Array): Uint16Array {
  const units = new Uint16Array(bytes.length);
  let end = 0;
  for (let at = 0; at < bytes.length;) {
    const length = utf8Length(bytes, at);
    const code = length === 0 ? BYTES + bytes[at]! : codePoint(bytes, at, length);
    if (code > 0xffff) {
      units[end++] = 0xd7c0 + (code >> 10);
      units[end++] = 0xdc00 | (code & 0x3ff);
    } else {
      units[end++] = code;
    }
    at += length || 1;
  }
  return units.subarray(0, end);
}

function codePoint(bytes: Uint8Array, at: number, length: number): number {
  if (length === 1) return bytes[at]!;
  let code = bytes[at]! & (0x7f >> length);
  for (let next = at + 1; next < at + length; next++) code = (code << 6) | (bytes[next]! & 0x3f);
  return code;
}

/** The byte length of the character at `at`, or 0 if it is invalid UTF-8 (Unicode, table 3-7). */
function utf8Length(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (at + length > bytes.length) return 0;
  const second = bytes[at + 1]!;
  if (second < (LOWEST.get(first) ?? 0x80) || second > (HIGHEST.get(first) ?? 0xbf)) return 0;
  for (let next = at + 2; next < at + length; next++) if (bytes[next]! >> 6 !== 2) return 0;
  return length;
}

/**
 * The lowest valid second byte after certain UTF-8 lead bytes. With `HIGHEST`, it excludes overlong forms and invalid
 * code points.
 */
const LOWEST: ReadonlyMap<number, number> = new Map([
  [0xe0, 0xa0],
  [0xf0, 0x90],
]);
const HIGHEST: ReadonlyMap<number, number> = new Map([
  [0xed, 0x9f],
  [0xf4, 0x8f],
]);
