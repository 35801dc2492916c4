import type { Result, Target } from "./comparison.ts";

const HEADINGS = ["benchmark", "unit", "Sundial", "peer", "ratio", "target", ""] as const;
const NUMBER_COLUMNS: ReadonlySet<number> = new Set([2, 3, 4]);

/** The results as one table of text, a line each; it reads as Markdown, too. */
export function formatTable(results: readonly Result[]): string {
  return formatRows([HEADINGS, ...results.map(cells)], NUMBER_COLUMNS);
}

/** Formats rows of text as a table. The first row has the headings, and `numberColumns` are aligned to the right. */
export function formatRows(rows: readonly (readonly string[])[], numberColumns: ReadonlySet<number>): string {
  const widths = rows[0]!.map((_, column) => Math.max(3, ...rows.map((row) => row[column]!.length)));
  const align = (cell: string, column: number): string =>
    numberColumns.has(column) ? cell.padStart(widths[column]!) : cell.padEnd(widths[column]!);
  const lines = rows.map((row) => `| ${row.map(align).join(" | ")} |`);
  const rule = widths.map((width, column) => {
    const dashes = "-".repeat(width - 1);
    return numberColumns.has(column) ? `${dashes}:` : `-${dashes}`;
  });
  lines.splice(1, 0, `| ${rule.join(" | ")} |`);
  return lines.join("\n");
}

function cells(result: Result): string[] {
  const { benchmark, unit, peerName, sundialMedian, peerMedian, ratio, target, verdict } = result;
  const peer = peerMedian === undefined ? "-" : `${peerName} ${formatNumber(peerMedian)}`;
  return [
    benchmark,
    unit,
    sundialMedian === undefined ? "-" : formatNumber(sundialMedian),
    peer,
    ratio === undefined ? "-" : `${formatNumber(ratio)}x`,
    target === undefined ? "" : formatTarget(target, unit),
    verdict,
  ];
}

function formatTarget(target: Target, unit: string): string {
  switch (target.kind) {
    case "atLeast":
      return `>= ${target.ratio}x`;
    case "atMost":
      return `<= ${target.ratio}x`;
    case "alwaysAtMost":
      return `<= ${target.ratio}x in every round`;
    case "within":
      return `<= ${target.value} ${unit}`;
  }
}

/** Three significant digits, and no fewer than the whole part has. */
export function formatNumber(value: number): string {
  if (value >= 100) return Math.round(value).toLocaleString("en-US");
  return value.toPrecision(3);
}
