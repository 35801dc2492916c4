/** Prints a subject's table, a row at a time. */
import { formatNumber } from "../harness/table.ts";
import type { Measurement } from "./measure.ts";
import { MIB } from "./plan.ts";
import type { Subject } from "./subject.ts";

const COLUMNS = [
  "phase       ",
  "elections",
  "lock",
  "hung disk",
  "failed calls",
  "put p99 (ms)   ",
  "get p99 (ms)   ",
  "faults: main / all",
  "MiB read: leader, follower",
  "read / received",
  "result",
];

function printCells(cells: readonly (string | number | undefined)[]): void {
  const padded = COLUMNS.map((title, column) => String(cells[column] ?? "-").padEnd(title.length));
  console.log(`| ${padded.join(" | ")} |`);
}

export function printHeadings(): void {
  printCells(COLUMNS);
  printCells(COLUMNS.map((title) => "-".repeat(title.length)));
}

/** Prints a row that has only a result. */
export function printResult(phase: string, result: string): void {
  printCells([phase, ...new Array(COLUMNS.length - 2), result]);
}

export function formatMib(bytes: number): string {
  return Math.round(bytes / MIB).toLocaleString("en-US");
}

function formatLatency(ms: number, quietMs: number): string {
  return `${formatNumber(ms)} (${(ms / quietMs).toFixed(1)}x)`;
}

export function printRow(subject: Subject, phase: string, measured: Measurement, quiet: Measurement): void {
  const { outcome, quietClient, leader, followers } = measured;
  const servers = [leader, ...followers];
  const faults = servers.reduce((sum, server) => sum + server.faults, 0);
  const mainThreadFaults = servers.reduce((sum, server) => sum + server.mainThreadFaults, 0);
  // etcd has neither an event loop nor this alarm.
  const isSundial = subject.system === "sundial";
  printCells([
    phase,
    quietClient.elections,
    quietClient.lostLock ? "LOST" : "held",
    isSundial ? measured.hungDiskAlarms : undefined,
    `${quietClient.failed} of ${quietClient.failed + quietClient.completed}`,
    formatLatency(measured.putP99Ms, quiet.putP99Ms),
    formatLatency(measured.getP99Ms, quiet.getP99Ms),
    `${isSundial ? mainThreadFaults : "-"} / ${faults}`,
    `${formatMib(leader.bytes)}, ${formatMib(Math.max(...followers.map(({ bytes }) => bytes)))}`,
    outcome.receivedBytes ? formatNumber(leader.bytes / outcome.receivedBytes) : undefined,
    outcome.text,
  ]);
}
