/**
 * Parses `.env` files. The libraries for this format silently drop invalid lines, repeated names, and the part of a value
 * that follows a `#`, so they cannot validate a file.
 */
import { LineError } from "../line-error.ts";
import type { ConfigOptions } from "./config-options.ts";
import { addEntry, type ConfigMap, emptyMap, quoteName } from "./config-tree.ts";
import { resolveValue } from "./env-references.ts";
import { SizeBudget } from "./limits.ts";

/** Matches the rest of a line if it has only spaces and a comment. */
const END_OF_LINE = /[^\S\n]*(?:#[^\n]*)?(?:\n|$)/y;
const NAME = /[^\S\n]*(?:export[ \t]+)?([\p{L}\p{M}\p{N}_./:-]+)[^\S\n]*=/uy;
const OPENING_QUOTE = /[^\S\n]*(["'`])/y;
const SINGLE_QUOTED = /([^']*)'/y;
const BACKTICK_QUOTED = /([^`]*)`/y;
/** Ends at a quote that follows an even number of backslashes. A repeated group of escapes could overflow the stack. */
const DOUBLE_QUOTED = /(.*?(?<!\\)(?:\\\\)*)"/sy;
const QUOTED: Readonly<Record<string, RegExp>> = {
  "'": SINGLE_QUOTED,
  "`": BACKTICK_QUOTED,
  '"': DOUBLE_QUOTED,
};
const UNQUOTED = /([^\n]*)\n?/y;
const PROPERTIES_ESCAPE = /\\(?:[:=#!]|u[\da-fA-F]{4})/;

/** @throws LineError, whose message contains no value, because the file often holds passwords */
export function parseEnv(text: string, { references, inherited }: ConfigOptions): ConfigMap | undefined {
  const scanner = new Scanner(text);
  const budget = new SizeBudget();
  const map = emptyMap(1);
  const earlier = new Map(inherited);
  while (!scanner.isAtEnd) {
    if (scanner.take(END_OF_LINE) !== undefined) continue;
    const { line } = scanner;
    const name = scanner.take(NAME);
    if (name === undefined)
      throw new LineError(
        line,
        "expected NAME=VALUE, or a comment that starts with #; correct or remove the line",
      );
    budget.addValue(line);
    const { written, quote } = takeValue(scanner, name);
    if (quote === undefined && name.includes(".") && PROPERTIES_ESCAPE.test(written))
      throw new LineError(
        line,
        `the value of ${quoteName(name)} has an escape of a .properties file, which is another format; import it as such a file, or put the value in single quotes`,
      );
    const isLiteral = quote === "'" || quote === "`";
    const value = isLiteral
      ? written
      : resolveValue({ name, line, text: written, hasEscapes: quote === '"' }, references, earlier, budget);
    earlier.set(name, value);
    addEntry(map, { name, line, value: { kind: "untyped", line, text: value } });
  }
  return map.entries.size === 0 ? undefined : map;
}

/** Consumes a value and the rest of its last line. */
function takeValue(scanner: Scanner, name: string): { written: string; quote?: string } {
  const { line } = scanner;
  const quote = scanner.take(OPENING_QUOTE);
  if (quote === undefined) {
    // As in a shell, `#` starts a comment only after a space.
    const unquoted = scanner.take(UNQUOTED)!.split(/[ \t]#/, 1)[0]!;
    return { written: unquoted.trim() };
  }
  const quoted = scanner.take(QUOTED[quote]!);
  if (quoted === undefined)
    throw new LineError(line, `the value of ${quoteName(name)} has no closing ${quote}`);
  if (scanner.take(END_OF_LINE) === undefined)
    throw new LineError(
      line,
      `the value of ${quoteName(name)} continues after the ${quote} on line ${scanner.line}; enclose the whole value in one pair of quotes`,
    );
  return { written: quoted, quote };
}

class Scanner {
  line = 1;
  private readonly text: string;
  private at = 0;

  constructor(text: string) {
    this.text = text;
  }

  get isAtEnd(): boolean {
    return this.at === this.text.length;
  }

  /** Consumes a match of a sticky pattern, and returns its first group or "". Returns undefined if it does not match. */
  take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.at;
    const match = pattern.exec(this.text);
    if (match === null) return undefined;
    this.at = pattern.lastIndex;
    this.line += match[0].split("\n").length - 1;
    return match[1] ?? "";
  }
}
