/** YAML has no `//` or `/*` comments, so it reads such a comment and the name after it as one piece of unquoted text. */
import { KV_KEY_MAX } from "../../gen/kv.ts";

/** The places where a name can follow a comment. The last one precedes an entry that was commented out. */
const END_OF_COMMENT = /\n|^\/\*[^*/].*?\*\/|\*\/(?=[\s"'{])|^\/\/(?=[\s"'])/g;
const NAME = /^[ \t{]*(?:("(?:[^"\\\n]|\\.)*")[ \t]*:|'([^'\n]*)'[ \t]*:|([^\s"'][^\n]*?):(?:\s|$))/;
const LONGEST_NAME = 2 * KV_KEY_MAX;

/** Returns the names that begin inside the unquoted text from `start` to `end` of a file. */
export function namesHiddenIn(file: string, start: number, end: number): string[] {
  const names: string[] = [];
  for (const { index, 0: separator } of file.slice(start, end).matchAll(END_OF_COMMENT)) {
    const from = start + index + separator.length;
    const [, inDoubleQuotes, inSingleQuotes, plain] = NAME.exec(file.slice(from, from + LONGEST_NAME)) ?? [];
    const name =
      inDoubleQuotes === undefined ? (inSingleQuotes ?? plain?.trimEnd()) : unquoted(inDoubleQuotes);
    if (name !== undefined) names.push(name);
  }
  return names;
}

function unquoted(name: string): string {
  try {
    return JSON.parse(name);
  } catch {
    return name.slice(1, -1);
  }
}
