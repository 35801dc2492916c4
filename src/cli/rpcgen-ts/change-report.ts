/** Formats the result of `--compatible-with`. */
import type { Change, Comparison, Party } from "../../rpcgen/compatibility/compare-files.ts";

const PARTIES: Readonly<Record<Party, string>> = {
  "old-client": "an old client of a new server",
  "new-client": "a new client of an old server",
  "old-reader": "an old reader of new data",
  "new-reader": "a new reader of old data",
};

/** The most paths that the text shows for one change. JSON has all of them. */
const PATHS_SHOWN_MAX = 3;

export function reportChanges(comparison: Comparison, format: "text" | "json"): string {
  const { compatible, changes } = comparison;
  if (format === "json") return `${JSON.stringify({ compatible, changes }, undefined, 2)}\n`;
  return `${[...changes.flatMap(linesOf), summaryOf(comparison)].join("\n")}\n`;
}

function linesOf(change: Change): string[] {
  const { file, line, kind, message, paths, affects } = change;
  const more = paths.length > PATHS_SHOWN_MAX ? ` and ${paths.length - PATHS_SHOWN_MAX} more` : "";
  const lines = [
    `${file}:${line}: ${labelOf(change)}: ${message}`,
    `  at ${paths.slice(0, PATHS_SHOWN_MAX).join(", ")}${more}`,
  ];
  const parties = affects.map((party) => PARTIES[party]).join(", and ");
  if (kind === "addition") lines.push(`  safe until it is used with ${parties}`);
  else if (kind !== "rename") lines.push(`  breaks ${parties}`);
  return lines;
}

function labelOf({ kind, ignored }: Change): string {
  return ignored ? `ignored ${kind}` : kind;
}

function summaryOf({ compatible, changes }: Comparison): string {
  const counts = new Map<string, number>();
  for (const kind of changes.map(labelOf)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const parts = [...counts].map(([kind, count]) => `${count} ${kind}${count === 1 ? "" : "s"}`);
  return `${compatible ? "compatible" : "not compatible"}: ${parts.join(", ") || "no changes"}`;
}
