import type { FaultKind } from "./faults/fault.ts";
import type { TortureReport } from "./torture.ts";

const HEADINGS = ["fault", "times", "longest time without an acknowledged write"] as const;

/** The table at the end of a run, and what else there is to say. */
export function reportText(kinds: readonly FaultKind[], report: TortureReport): string {
  const { tally, skipped, rounds, operations, acknowledged, longestHealingMs, failure } = report;
  const rows = kinds.map((kind): readonly string[] => {
    const lack = skipped.get(kind);
    if (lack !== undefined) return [kind.name, "skipped", lack];
    const { struck, missed, longestSilenceMs } = tally.of(kind);
    const inVain = missed === 0 ? "" : ` (${missed} more came to nothing)`;
    return [kind.name, String(struck), struck === 0 ? "" : `${seconds(longestSilenceMs)}${inVain}`];
  });
  const widths = HEADINGS.map((_, column) =>
    Math.max(...[HEADINGS, ...rows].map((row) => row[column]!.length)),
  );
  const line = (row: readonly string[]): string =>
    row
      .map((cell, column) => (column === 1 ? cell.padStart(widths[1]!) : cell.padEnd(widths[column]!)))
      .join("  ")
      .trimEnd();
  const sum =
    `${tally.faults} faults in ${rounds} rounds; ${operations} operations checked, ${acknowledged} writes ` +
    `acknowledged; servers equal at most ${seconds(longestHealingMs)} after they were healed`;
  const peace = rounds === 0 ? "nothing was tried" : "no promise was broken";
  const end = failure === undefined ? peace : `FAILED: ${failure}`;
  const programs =
    report.steps === 0
      ? []
      : [`${report.steps} steps of programs with transactions, watches, leases, locks and compaction`];
  return [line(HEADINGS), ...rows.map(line), "", sum, ...programs, end].join("\n");
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
