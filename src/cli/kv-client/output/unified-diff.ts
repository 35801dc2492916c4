import { structuredPatch } from "diff";
import { kindOf } from "../../../kv/document/document.ts";
import { indentJson } from "../../../kv/document/document-json.ts";
import { effectOf } from "../../../kv/formats/config/config-marks.ts";
import type { Output } from "../command-io.ts";
import { formatData, isPrintable, jsonData } from "../data-text.ts";
import { paint, type Style } from "./paint.ts";

interface Side {
  readonly value: Buffer;
  /** The revision that wrote the value, or undefined if a dry run has only planned the write. */
  readonly modRevision?: number;
  readonly hasLease?: boolean;
  /** Set if a mark gives one of the sides another meaning than its text has. */
  readonly type?: string;
}

/** A key before and after a change. A side is undefined if the key does not exist there. */
export interface Difference {
  readonly key: Buffer;
  readonly before: Side | undefined;
  readonly after: Side | undefined;
}

type Line = readonly [style: Style | undefined, text: string];

/**
 * The most differing lines for which a minimal diff is computed, at quadratic cost. Beyond it, both values are shown in
 * full.
 */
const EDITS_MAX = 2_000;
const STYLES: Readonly<Record<string, Style>> = { "-": "red", "+": "green" };

/** Adds the types of the values to a difference, unless their marks have the same effect. */
export function withTypes(
  difference: Difference,
  markBefore: string | undefined,
  markAfter: string | undefined,
): Difference {
  const { key, before, after } = difference;
  const old = markBefore && before && effectOf(markBefore, before.value.toString());
  const now = markAfter && after && effectOf(markAfter, after.value.toString());
  if (old === now) return difference;
  const typed = (side: Side | undefined, effect: string | undefined): Side | undefined =>
    side && { ...side, type: effect ?? kindOf(side.value.toString()) };
  return { key, before: typed(before, old), after: typed(after, now) };
}

export function differenceJson({ key, before, after }: Difference, isHex: boolean): object {
  const sideJson = (side: Side | undefined): object | null =>
    side === undefined
      ? null
      : { ...jsonData("value", side.value, isHex), modRevision: side.modRevision, type: side.type };
  return { ...jsonData("key", key, isHex), before: sideJson(before), after: sideJson(after) };
}

/** Formats a difference as a unified diff, in colour if `output` supports it. */
export function unifiedDiff(output: Output, { key, before, after }: Difference, isHex: boolean): string {
  // Escape both sides or neither, so that equal lines look equal and different lines look different.
  const isPlainText = [before, after].every((side) => side === undefined || isPrintable(side.value));
  const lists = isPlainText && !isHex ? linesOfLists(before, after) : undefined;
  const old = lists?.old ?? linesOf(before, isHex, isPlainText);
  const now = lists?.now ?? linesOf(after, isHex, isPlainText);
  const text = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");
  const whole = { oldStart: 1, oldLines: old.length, newStart: 1, newLines: now.length };
  const hunks = structuredPatch("", "", text(old), text(now), "", "", {
    context: 3,
    maxEditLength: EDITS_MAX,
  })?.hunks ?? [{ ...whole, lines: [...old.map((line) => `-${line}`), ...now.map((line) => `+${line}`)] }];
  const span = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
  const styled: Line[] = [
    ["bold", `--- ${formatData(key, isHex)}\t(${labelOf(before)})`],
    ["bold", `+++ ${formatData(key, isHex)}\t(${labelOf(after)})`],
    ...hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }): Line[] => [
      ["cyan", `@@ -${span(oldStart, oldLines)} +${span(newStart, newLines)} @@`],
      ...lines.map((line): Line => [STYLES[line[0]!], line]),
    ]),
  ];
  return text(styled.map(([style, line]) => paint(output, style, line)));
}

function labelOf(side: Side | undefined): string {
  if (side === undefined) return "no such key";
  const type = side.type === undefined ? "" : `, ${side.type}`;
  if (side.modRevision === undefined) return `planned${type}`;
  return `revision ${side.modRevision}${type}${side.hasLease ? ", with a TTL" : ""}`;
}

/** If both sides are a JSON list on one line, returns them with one item on each line, so that a small change looks small. */
function linesOfLists(
  before: Side | undefined,
  after: Side | undefined,
): { old: string[]; now: string[] } | undefined {
  const [old, now] = [before, after].map((side) => {
    const text = side?.value.toString();
    return text?.startsWith("[") && !text.includes("\n") && kindOf(text) === "json"
      ? indentJson(text)
      : undefined;
  });
  // Lists that differ only in their spacing must not look equal.
  if (old === undefined || now === undefined || old === now) return undefined;
  return { old: old.split("\n"), now: now.split("\n") };
}

/** Splits a value into lines, and escapes them unless `isPlainText`. A final newline gives an empty last line. */
function linesOf(side: Side | undefined, isHex: boolean, isPlainText: boolean): string[] {
  if (side === undefined) return [];
  if (isHex) return [formatData(side.value, true)];
  if (isPlainText) return side.value.toString().split("\n");
  const lines = side.value.toString("latin1").split("\n");
  return lines.map((line) => formatData(Buffer.from(line, "latin1"), false));
}
