/* In a directory export, a key is the path of a file, and its value is the file's content. */
import { isUtf8 } from "node:buffer";
import { sep } from "node:path";

/** This file holds an `ExportMarker` while an export runs. It remains if the export was cut short or left out keys. */
export const MARKER_FILE = ".sundial-export";

/** Windows also rejects control characters and some punctuation, drops a final dot or space, and reserves device names. */
const INVALID_ON_WINDOWS = /^$|[. ]$|[^ -\uffff]|[\\:<>"|?*]|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;
const INVALID_NAME = sep === "/" ? /^\.{0,2}$|\0/ : INVALID_ON_WINDOWS;
const NAME_MAX = 255;

/** Recognises `.git`, which imports and exports skip, so that a key cannot install a hook in a repository. */
export function isGitDirectory(name: string): boolean {
  return name.toLowerCase() === ".git";
}

/** Returns true if a key, without its prefix, can be the relative path of a file. */
export function isPath(rest: Buffer): boolean {
  const isName = (name: string): boolean =>
    !INVALID_NAME.test(name) &&
    !isGitDirectory(name) &&
    name !== MARKER_FILE &&
    Buffer.byteLength(name) <= NAME_MAX;
  return isUtf8(rest) && rest.toString().split("/").every(isName);
}

/** Returns a path of this system with the separator of keys and patterns. */
export function withSlashes(path: string): string {
  return path.replaceAll(sep, "/");
}
