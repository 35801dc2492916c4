import { brandErrors } from "../base/brand-errors.ts";
import type { Source, Span } from "./source.ts";

/** How many errors a report shows. The others can wait until these are repaired. */
const SHOWN_MAX = 100;

/** The most characters of a source line that an error message quotes. */
const COLUMNS_MAX = 120;
const CUT = "…";

/** How many of the `#include` lines that lead to a place are shown. */
const INCLUDES_SHOWN_MAX = 5;

/** A second place that explains an error, such as where a name was declared first. */
export interface RelatedPlace {
  readonly message: string;
  readonly span: Span;
}

/** One error in a `.x` file. */
export interface Diagnostic {
  readonly message: string;
  readonly span: Span;
  readonly related?: RelatedPlace;
}

/**
 * All errors found in a `.x` file and the files that it includes, in source order. `message` contains the
 * first hundred, formatted by {@link formatDiagnostic}.
 */
export class RpcgenError extends Error {
  override readonly name: string = "RpcgenError";
  readonly source: Source;
  readonly diagnostics: readonly Diagnostic[];
  /** One `rpcgen-ts` flag for each undefined name. The user must replace the placeholders TYPE and VALUE. */
  readonly flags: ReadonlySet<string>;

  constructor(source: Source, diagnostics: readonly Diagnostic[], flags: ReadonlySet<string> = new Set()) {
    const sorted = inOrderOfReading(source, diagnostics);
    const shown = sorted.slice(0, SHOWN_MAX).map(formatDiagnostic);
    if (sorted.length > SHOWN_MAX) shown.push(`${source.name}: too many errors; the rest is not shown`);
    super(shown.join("\n\n"));
    this.source = source;
    this.diagnostics = sorted;
    this.flags = flags;
  }
}

brandErrors({ RpcgenError });

/**
 * Formats an error as `file:line:column: message`, followed by the source line and a caret. It also shows any
 * macro definition or related location, and the `#include` lines that led to the file.
 */
export function formatDiagnostic({ message, span, related }: Diagnostic): string {
  const parts = [formatPlace(message, span)];
  const { macro } = span;
  if (macro !== undefined) parts.push(formatPlace(`"${macro.name}" is defined here`, macro.span));
  if (related !== undefined) parts.push(formatPlace(related.message, related.span));
  return [...parts, ...includeLines(span.source)].join("\n");
}

function formatPlace(message: string, { source, start, end }: Span): string {
  const { file, line, column } = source.position(start);
  const { head, text, tail, at } = excerpt(source.line(source.lineAt(start)), column - 1);
  const before = (head + text.slice(0, at)).replace(/[^\t]/g, " ");
  const length = Math.max(1, Math.min(end - start, text.length - at));
  const quoted = head + text + tail;
  return `${file}:${line}:${column}: ${message}\n${quoted}\n${before}${"^".repeat(length)}`;
}

/** Formats the chain of `#include` lines that led to a file, innermost first. */
function includeLines(source: Source): string[] {
  const lines: string[] = [];
  for (let from = source.includedFrom; from !== undefined; from = from.source.includedFrom) {
    const { file, line } = from.source.position(from.start);
    if (lines.length === INCLUDES_SHOWN_MAX) return [...lines, "and so on"];
    lines.push(`${file}:${line}: included from here`);
  }
  return lines;
}

interface Excerpt {
  /** An ellipsis if the start of the line was cut off, or an empty string. */
  readonly head: string;
  readonly text: string;
  /** An ellipsis if the end of the line was cut off, or an empty string. */
  readonly tail: string;
  /** The index in `text` of the character that the error points to. */
  readonly at: number;
}

/** Returns the part of a line to quote in an error. A long line is cut to the text around `offset`. */
function excerpt(line: string, offset: number): Excerpt {
  const start = Math.max(0, Math.min(offset - COLUMNS_MAX / 2, line.length - COLUMNS_MAX));
  const end = start + COLUMNS_MAX;
  return {
    head: start > 0 ? CUT : "",
    text: line.slice(start, end),
    tail: end < line.length ? CUT : "",
    at: offset - start,
  };
}

/** Sorts errors in source order. An included file's errors go at its `#include`, and errors of other files go last. */
function inOrderOfReading(main: Source, diagnostics: readonly Diagnostic[]): Diagnostic[] {
  const outermost = new Map<Source, number>([[main, 0]]);
  const keyed = diagnostics.map((diagnostic) => {
    const key: number[] = [];
    let at: Span | undefined = diagnostic.span;
    let source = at.source;
    for (; at !== undefined; at = source.includedFrom) {
      key.push(at.start);
      source = at.source;
    }
    if (!outermost.has(source)) outermost.set(source, outermost.size);
    return { diagnostic, key: [...key, outermost.get(source)!].reverse() };
  });
  return keyed.sort((one, other) => compareKeys(one.key, other.key)).map(({ diagnostic }) => diagnostic);
}

function compareKeys(one: readonly number[], other: readonly number[]): number {
  for (const [index, part] of one.entries()) {
    const difference = part - (other[index] ?? -1);
    if (difference !== 0) return difference;
  }
  return one.length - other.length;
}
