/** Keys and values are any bytes. Here they are strings with a character for each byte, which compare as keys do. */

/** @param {string} bytes */
export function arrayOf(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < array.length; at++) array[at] = bytes.charCodeAt(at);
  return array;
}

/** @param {Uint8Array} array */
export function bytesOfArray(array) {
  return Array.from(array, (byte) => String.fromCharCode(byte)).join("");
}

/** @param {string} text */
export function bytesOfText(text) {
  return bytesOfArray(new TextEncoder().encode(text));
}

/** Undefined: it is not UTF-8. @param {string} bytes */
export function textOf(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(arrayOf(bytes));
  } catch {
    return undefined;
  }
}

/** @param {string} bytes @param {string} before  each pair of digits */
export function hexOf(bytes, before = "") {
  return bytes.replace(/./gs, (byte) => before + byte.charCodeAt(0).toString(16).padStart(2, "0"));
}

/** @param {string} hex */
export function bytesOfHex(hex) {
  return hex.replace(/../g, (digits) => String.fromCharCode(Number.parseInt(digits, 16)));
}

/** Of the field `name` of an answer, or of `nameHex`. @param {any} object @param {string} name @returns {string} */
export function field(object, name) {
  return name in object ? bytesOfText(object[name]) : bytesOfHex(object[`${name}Hex`] ?? "");
}

/** For a URL. @param {string} bytes */
export function encoded(bytes) {
  return bytes.replace(/[^\w./-]/g, (byte) => hexOf(byte, "%"));
}

/** @param {string} text */
export function decoded(text) {
  return text.replace(/%([0-9a-f]{2})/gi, (_all, digits) => bytesOfHex(digits));
}

/** Matches a character that is invisible, looks like a space without being one, or changes the direction of text. */
export const INVISIBLE = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/u;

const ESCAPED = new RegExp(String.raw`${INVISIBLE.source}|\\(?=x[0-9a-fA-F]{2})`, "gu");

/** Writes invisible characters, spaces at either end and bytes that are not text as `\xff`. @param {string} bytes */
export function escaped(bytes) {
  const line =
    textOf(bytes)?.replace(ESCAPED, (one) => hexOf(bytesOfText(one), "\\x")) ??
    bytes.replace(/[^ -~]|\\/g, (one) => hexOf(one, "\\x"));
  return line.replace(/^ +|(?<! ) +$/g, (spaces) => hexOf(spaces, "\\x"));
}

/** The reverse of `escaped`. @param {string} text */
export function unescaped(text) {
  return bytesOfText(text).replace(/\\x([0-9a-fA-F]{2})/g, (_all, digits) => bytesOfHex(digits));
}

/** Whether `unescaped` would read a part of the text as a byte. @param {string} text */
export function hasEscape(text) {
  return /\\x[0-9a-fA-F]{2}/.test(text);
}

/**
 * Returns bytes as one line of text, which differs from that of all other bytes. Visible text such as `bin\x64` is left
 * alone, unless it is the escaped form of another name.
 * @param {string} bytes
 */
export function shown(bytes) {
  const text = textOf(bytes);
  if (text === undefined || hasInvisible(text)) return escaped(bytes);
  return hasEscape(text) && escaped(unescaped(text)) === text ? escaped(bytes) : text;
}

/** Whether text has characters that `escaped` would make visible. @param {string} text */
export function hasInvisible(text) {
  return INVISIBLE.test(text) || text !== text.trim();
}
