import { formatLinkShape, type LinkShape } from "../../test/support/network/link-shape.ts";
import { median } from "../harness/median.ts";
import type { Operation, WorkloadResult } from "./workload.ts";

/** One store on one link. */
export interface Cell {
  readonly link: LinkShape;
  readonly store: string;
  /** Undefined if the workload could not be completed. */
  result?: WorkloadResult;
}

type Column = (result: WorkloadResult) => string | number;

function medianMs(...operations: readonly Operation[]): Column {
  return ({ durationsMs }) =>
    operations.map((operation) => median(durationsMs.get(operation) ?? [])?.toFixed(0) ?? "-").join(" / ");
}

const COLUMNS: Readonly<Record<string, Column>> = {
  elections: ({ elections }) => elections,
  "failed calls": ({ failures }) => failures.length,
  lock: ({ isLockLost }) => (isLockLost ? "lost" : "held"),
  put: medianMs("put at leader", "put at follower"),
  get: medianMs("get at leader", "get at follower"),
  "1 MB put": medianMs("1 MB put at leader", "1 MB put at follower"),
  "1 MB get": medianMs("1 MB get at leader", "1 MB get at follower"),
  "slowest small put": ({ durationsMs }) =>
    Math.max(0, ...(durationsMs.get("background put") ?? [])).toFixed(0),
  backup: medianMs("backup"),
  "catch-up": medianMs("catch-up"),
  "catch-up traffic": ({ catchUpTraffic }) => `${catchUpTraffic.toFixed(2)}x`,
};

/** Formats the results as a Markdown table. */
export function formatMatrix(cells: readonly Cell[]): string {
  const columns = Object.values(COLUMNS);
  const rows = [
    ["link", "store", ...Object.keys(COLUMNS)],
    ["---", "---", ...columns.map(() => "--:")],
    ...cells.map(({ link, store, result }) => [
      formatLinkShape(link),
      store,
      ...columns.map((column) => (result === undefined ? "aborted" : column(result))),
    ]),
  ];
  const table = rows.map((row) => `| ${row.join(" | ")} |`).join("\n");
  return `${table}\n\nTimes are in milliseconds. A pair is the median at the leader / at a follower.`;
}
