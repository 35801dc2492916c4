/** The table of docs/reference/figures.md that compares puts with several other systems. */
import { rowsOfSection } from "./recorded.ts";

/**
 * Returns a table with a row for each workload and a column for each peer, which holds the ratio of the throughputs.
 * It omits etcd, whose figures are in the headline table.
 * @param page  the text of bench/store-figures.md
 */
export function rivalsTable(page: string): string {
  const rows = rowsOfSection(page, "rivals");
  const columns = ["benchmark", "unit", "peer", "ratio"].map((heading) => rows[0]!.indexOf(heading));
  const results = rows
    .map((row) => columns.map((column) => row[column]))
    .filter(([, unit, peer]) => unit === "1/s" && !peer!.startsWith("etcd"))
    .map(([workload, , peer, ratio]) => ({ workload, peer: peer!.replace(/ \S+$/, ""), ratio }));
  const peers = [...new Set(results.map(({ peer }) => peer))];
  const ratioOf = (workload: string | undefined, peer: string): string =>
    results.find((result) => result.workload === workload && result.peer === peer)?.ratio ?? "";
  const lines = [...new Set(results.map(({ workload }) => workload))].map(
    (workload) => `| ${workload} | ${peers.map((peer) => ratioOf(workload, peer)).join(" | ")} |`,
  );
  const head = [
    `| Sundial's throughput, relative to | ${peers.join(" | ")} |`,
    `|---|${"--:|".repeat(peers.length)}`,
  ];
  return [...head, ...lines, ""].join("\n");
}
