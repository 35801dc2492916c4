import { formatRows } from "../harness/table.ts";
import type { Count } from "./count.ts";

/** Each figure, and the share by which it may differ between two runs of the same build. */
const FIGURES = [
  { field: "steps", unit: "steps", tolerance: 0.001 },
  { field: "allocatedBytes", unit: "bytes allocated", tolerance: 0.005 },
  { field: "writtenBytes", unit: "bytes written", tolerance: 0.01 },
] as const;

const HEADINGS = ["workload", "per call", "this checkout", "other build", "change", ""];
const NUMBER_COLUMNS: ReadonlySet<number> = new Set([2, 3, 4]);
const LISTED_FUNCTIONS = 12;

/** One workload's counts for this checkout and another build. */
export interface CountPair {
  readonly name: string;
  readonly ours: Count;
  readonly theirs: Count;
}

function exceeds({ ours, theirs }: CountPair, { field, tolerance }: (typeof FIGURES)[number]): boolean {
  return ours[field] > theirs[field] * (1 + tolerance);
}

/** Whether any figure of this checkout is higher than chance can explain. */
export function isCostlier(pair: CountPair): boolean {
  return FIGURES.some((figure) => exceeds(pair, figure));
}

/** Formats the counts as a table, with a row for each workload and figure. */
export function formatCounts(pairs: readonly CountPair[]): string {
  const rows = pairs.flatMap((pair) =>
    FIGURES.map((figure, at) => {
      const ours = pair.ours[figure.field];
      const theirs = pair.theirs[figure.field];
      return [
        at === 0 ? pair.name : "",
        figure.unit,
        Math.round(ours).toLocaleString("en-US"),
        Math.round(theirs).toLocaleString("en-US"),
        `${signed(100 * (ours / theirs - 1), 2)}%`,
        exceeds(pair, figure) ? "costlier" : "ok",
      ];
    }),
  );
  return formatRows([HEADINGS, ...rows], NUMBER_COLUMNS);
}

/** Lists the functions whose steps per call differ most. A renamed function appears once with each sign. */
export function formatDifferences({ name, ours, theirs }: CountPair): string {
  const labels = new Set([...ours.functions.keys(), ...theirs.functions.keys()]);
  const lines = [...labels]
    .map((label) => ({ label, steps: (ours.functions.get(label) ?? 0) - (theirs.functions.get(label) ?? 0) }))
    .filter(({ steps }) => steps !== 0)
    .sort((a, b) => Math.abs(b.steps) - Math.abs(a.steps))
    .slice(0, LISTED_FUNCTIONS)
    .map(({ label, steps }) => `${signed(steps, 1).padStart(12)}  ${label}`);
  return [`${name}: the largest changes in steps per call`, ...lines].join("\n");
}

function signed(value: number, digits: number): string {
  return value.toLocaleString("en-US", {
    signDisplay: "exceptZero",
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
}
