/**
 * The names of files for the parts of keys between slashes (docs/nfs.md#names). Keys and their parts are strings with a
 * character for each byte.
 */
import { stringFromBytes, stringToBytes } from "../../../xdr/index.ts";

/** Of the directory in the root that has the past. */
export const PAST_NAME = ".at";
/** In a directory `a`, of the value of the key `a`. */
export const VALUE_NAME = "%value";

const NAME_MAX_BYTES = 255;
const BEGINNING_BYTES = 64;
const SHORTENED = /^%(.*)%~([0-9a-f]{32})$/s;

export const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

const escaped = (part: string): string => `%${part.replaceAll("%", "%25").replaceAll("\0", "%00")}`;
const unescaped = (text: string): string =>
  text.replace(/%(25|00)/g, (code) => (code === "%25" ? "%" : "\0"));

/** @param hashOf  32 hex digits, for a part that is too long */
export function nameOf(part: string, hashOf: (part: string) => string): string {
  const isPlain = !["", ".", "..", PAST_NAME].includes(part) && !part.startsWith("%") && !part.includes("\0");
  const name = isPlain ? part : escaped(part);
  if (name.length <= NAME_MAX_BYTES) return stringFromBytes(bytesOf(name));
  // Without the last character if it may be cut.
  const beginning = part.slice(0, BEGINNING_BYTES).replace(/[\xc0-\xff][\x80-\xbf]{0,2}$/, "");
  return stringFromBytes(bytesOf(`${escaped(beginning)}%~${hashOf(part)}`));
}

/** The part that has a name, if any has: `nameOf` tells. Of a long one only the beginning, and its hash. */
export function partOf(name: string): { readonly text: string; readonly hash?: string } {
  const text = Buffer.from(stringToBytes(name)).toString("latin1");
  const [, beginning, hash] = SHORTENED.exec(text) ?? [];
  if (hash !== undefined) return { text: unescaped(beginning!), hash };
  return { text: text.startsWith("%") ? unescaped(text.slice(1)) : text };
}
