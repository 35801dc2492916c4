/**
 * Converts between file names and the parts of keys between slashes (docs/guides/mount.md#names). Keys and their parts
 * are Latin-1 strings, with one character for each byte.
 */
import { stringFromBytes, stringToBytes } from "../../../xdr/index.ts";

/** The name of the directory, in the mount's root, that holds earlier revisions. */
export const PAST_NAME = ".at";
/** The name of the file in a directory `a` that holds the value of the key `a` itself. */
export const VALUE_NAME = "%value";

const NAME_MAX_BYTES = 255;
const BEGINNING_BYTES = 64;
const SHORTENED = /^%(.*)%~([0-9a-f]{32})$/s;

export const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

const escaped = (part: string): string => `%${part.replaceAll("%", "%25").replaceAll("\0", "%00")}`;
const unescaped = (text: string): string =>
  text.replace(/%(25|00)/g, (code) => (code === "%25" ? "%" : "\0"));

/**
 * Returns the file name for one slash-separated part of a key, escaped and shortened as needed.
 * @param hashOf  hashes a part that is too long to 32 hex digits
 */
export function nameOf(part: string, hashOf: (part: string) => string): string {
  const isPlain = !["", ".", "..", PAST_NAME].includes(part) && !part.startsWith("%") && !part.includes("\0");
  const name = isPlain ? part : escaped(part);
  if (name.length <= NAME_MAX_BYTES) return stringFromBytes(bytesOf(name));
  // Drop a final multi-byte UTF-8 character, because the cut may have split it.
  const beginning = part.slice(0, BEGINNING_BYTES).replace(/[\xc0-\xff][\x80-\xbf]{0,2}$/, "");
  return stringFromBytes(bytesOf(`${escaped(beginning)}%~${hashOf(part)}`));
}

/**
 * Converts a file name back to a part of a key. For a shortened name, returns the part's beginning and its hash. The
 * name is not validated: the caller must check that `nameOf` produces it.
 */
export function partOf(name: string): { readonly text: string; readonly hash?: string } {
  const text = Buffer.from(stringToBytes(name)).toString("latin1");
  const [, beginning, hash] = SHORTENED.exec(text) ?? [];
  if (hash !== undefined) return { text: unescaped(beginning!), hash };
  return { text: text.startsWith("%") ? unescaped(text.slice(1)) : text };
}
