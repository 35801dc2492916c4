/**
 * Parses `.env` files. The libraries for this format silently drop invalid lines, repeated names, and the part of a value
 * that follows a `#`, so they cannot validate a file (ADR 56).
 */
import { LineError } from "../line-error.ts";
import { addEntry, type ConfigMap, emptyMap, quoteName } from "./config-tree.ts";
import type { ConfigWarnings } from "./config-warnings.ts";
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

/** The escapes in double quotes. Any other backslash is ordinary text. */
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$" };

/** Matches a reference to a variable. Without braces, the name must be in capitals, because many passwords contain a `$`. */
const REFERENCE = /\$(?:\{[\p{L}_]|[A-Z_][A-Z\d_]*\b)/u;
const NOT_EXPANDED =
  "references to variables are stored unexpanded (write out their values, or use single quotes if the $ is text)";

/** @throws LineError, whose message contains no value, because the file often holds passwords */
export function parseEnv(text: string, warnings: ConfigWarnings): ConfigMap | undefined {
  const scanner = new Scanner(text);
  const budget = new SizeBudget();
  const map = emptyMap(1);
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
    addEntry(map, { name, line, value: { kind: "string", line, text: takeValue(scanner, name, warnings) } });
  }
  return map.entries.size === 0 ? undefined : map;
}

/** Consumes a value and the rest of its last line. */
function takeValue(scanner: Scanner, name: string, warnings: ConfigWarnings): string {
  const { line } = scanner;
  const quote = scanner.take(OPENING_QUOTE);
  if (quote === undefined) {
    // As in a shell, `#` starts a comment only after a space.
    const unquoted = scanner.take(UNQUOTED)!.split(/[ \t]#/, 1)[0]!;
    if (hasReference(unquoted)) warnings.add(NOT_EXPANDED, line, name);
    return unquoted.trim();
  }
  const quoted = scanner.take(QUOTED[quote]!);
  if (quoted === undefined)
    throw new LineError(line, `the value of ${quoteName(name)} has no closing ${quote}`);
  if (scanner.take(END_OF_LINE) === undefined)
    throw new LineError(
      line,
      `the value of ${quoteName(name)} continues after the ${quote} on line ${scanner.line}; enclose the whole value in one pair of quotes`,
    );
  if (quote !== '"') return quoted;
  if (hasReference(quoted)) warnings.add(NOT_EXPANDED, line, name);
  return quoted.replace(/\\(.)/gs, (sequence, character: string) => ESCAPES[character] ?? sequence);
}

/** Whether a value, as it is written, has a reference that no backslash escapes. */
function hasReference(written: string): boolean {
  return REFERENCE.test(written.replace(/\\./gs, " "));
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
