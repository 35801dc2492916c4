/** Keys and values are any bytes. Here they are strings with a character for each byte, which compare as keys do. */

/** @param {string} bytes */
export function arrayOf(bytes) {
  return Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));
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

/** On one line: what cannot be seen, or would turn the text round, is written as `\xff`. @param {string} bytes */
export function shown(bytes) {
  const hidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|\\(?=x[0-9a-fA-F]{2})/gu;
  const text = textOf(bytes);
  return (
    text?.replace(hidden, (one) => hexOf(bytesOfText(one), "\\x")) ??
    bytes.replace(/[^ -~]|\\/g, (one) => hexOf(one, "\\x"))
  );
}

/** The reverse of `shown`. @param {string} text */
export function typed(text) {
  return bytesOfText(text).replace(/\\x([0-9a-fA-F]{2})/g, (_all, digits) => bytesOfHex(digits));
}
