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
  if (format === "json") return `${JSON.stringify(comparison, undefined, 2)}\n`;
  return `${[...comparison.changes.flatMap(linesOf), summaryOf(comparison)].join("\n")}\n`;
}

function linesOf({ file, line, kind, message, paths, affects }: Change): string[] {
  const more = paths.length > PATHS_SHOWN_MAX ? ` and ${paths.length - PATHS_SHOWN_MAX} more` : "";
  const lines = [
    `${file}:${line}: ${kind}: ${message}`,
    `  at ${paths.slice(0, PATHS_SHOWN_MAX).join(", ")}${more}`,
  ];
  const parties = affects.map((party) => PARTIES[party]).join(", and ");
  if (kind === "addition") lines.push(`  safe until it is used with ${parties}`);
  else if (kind !== "rename") lines.push(`  breaks ${parties}`);
  return lines;
}

function summaryOf({ compatible, changes }: Comparison): string {
  const counts = new Map<string, number>();
  for (const { kind } of changes) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const parts = [...counts].map(([kind, count]) => `${count} ${kind}${count === 1 ? "" : "s"}`);
  return `${compatible ? "compatible" : "not compatible"}: ${parts.join(", ") || "no changes"}`;
}
