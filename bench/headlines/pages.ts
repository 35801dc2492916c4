/** The files that are generated from the recorded figures. `npm run record` updates them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { formatNumber } from "../harness/table.ts";
import { chartOf } from "./chart.ts";
import { rivalsTable } from "./rivals.ts";
import { charted, type Group, type Headline, headlinesOf } from "./rows.ts";

const FIGURES = "docs/reference/figures.md";
const CHART = "docs/reference/figures.svg";
const FIRST_TABLE = /(?:^\|.*\n)+/m;
const RIVALS_TABLE = /^\| Sundial's throughput.*\n(?:^\|.*\n)*/m;

function tableOf(groups: readonly Group<Headline>[]): string {
  const lines = groups.flatMap(({ title, unit, isHigherBetter, rows }) => [
    `| **${title} ${unit}** (${isHigherBetter ? "higher" : "lower"} is better) | | | |`,
    ...rows.map(
      ({ label, sundial, etcd, ratio }) => `| ${label} | ${sundial} | ${etcd} | ${formatNumber(ratio)}x |`,
    ),
  ]);
  return ["| Workload | Sundial | etcd | Ratio |", "|---|--:|--:|--:|", ...lines, ""].join("\n");
}

/** Returns the text of the pages that the headlines come from. */
export function recordedFigures(root: string): string {
  const pages = ["bench/store-figures.md", "bench/interface-figures.md"];
  return pages.map((path) => readFileSync(join(root, path), "utf8")).join("\n");
}

/** Returns the contents that each file should have, by its path in the repository. */
export function headlinePages(root: string): Record<string, string> {
  const recorded = recordedFigures(root);
  const groups = headlinesOf(recorded);
  return {
    [FIGURES]: readFileSync(join(root, FIGURES), "utf8")
      .replace(FIRST_TABLE, tableOf(groups))
      .replace(RIVALS_TABLE, rivalsTable(recorded)),
    [CHART]: chartOf(charted(groups)),
  };
}
