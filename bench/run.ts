/**
 * The benchmarks: `npm run bench [-- PART…] [--quick]`. README.md describes the parts.
 *
 * Each part compares Sundial with peers that run beside it, in turns. The result is one table of ratios, and a
 * JSON file in bench/results/. Exits 1 when a part could not be measured, never because a figure is short.
 * The parts in `separate-parts.ts` run alone, with their own arguments.
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { codec } from "./codec.ts";
import { failover } from "./failover.ts";
import { judge, type Result } from "./harness/comparison.ts";
import { describeMachine } from "./harness/machine.ts";
import type { Part, PartContext, WorkOptions } from "./harness/part.ts";
import { formatTable } from "./harness/table.ts";
import { ROOT } from "./harness/workers.ts";
import { Workspace } from "./harness/workspace.ts";
import { interfaces } from "./interfaces/part.ts";
import { jobs } from "./jobs.ts";
import { leases } from "./leases.ts";
import { nfs } from "./nfs.ts";
import { rivals } from "./rivals.ts";
import { rpc } from "./rpc.ts";
import { scale } from "./scale.ts";
import { runSeparatePart, SEPARATE_PARTS } from "./separate-parts.ts";
import { servers } from "./servers.ts";
import { work } from "./work.ts";

const PARTS: readonly Part[] = [
  codec,
  rpc,
  servers,
  work,
  rivals,
  jobs,
  interfaces,
  failover,
  scale,
  leases,
  nfs,
];

interface Report {
  readonly results: Result[];
  readonly measured: string[];
  readonly missing: string[];
  readonly failed: string[];
}

async function runParts(parts: readonly Part[], context: PartContext): Promise<Report> {
  const report: Report = { results: [], measured: describeMachine(), missing: [], failed: [] };
  for (const part of parts) {
    try {
      const { comparisons, measured, missing } = await part.run(context);
      report.results.push(...comparisons.map(judge));
      report.measured.push(...measured);
      // Two parts may miss the same peer.
      report.missing.push(...missing.filter((line) => !report.missing.includes(line)));
    } catch (error) {
      report.failed.push(`${part.name}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
  return report;
}

function print(report: Report, quick: boolean): void {
  if (report.results.length > 0) console.log(`\n${formatTable(report.results)}`);
  console.log(`\nMeasured: ${report.measured.join("\n          ")}`);
  if (quick) console.log("          with --quick: too briefly for the figures to mean anything");
  for (const line of report.missing) console.log(`Missing:  ${line}`);
  for (const line of report.failed) console.log(`Failed:   ${line}`);
}

/** @returns the path of the file */
function save(report: Report, quick: boolean, file: string | undefined): string {
  const directory = join(ROOT, "bench", "results");
  mkdirSync(directory, { recursive: true });
  const time = new Date().toISOString();
  const path = file ?? join(directory, `${time.replaceAll(":", "-")}.json`);
  writeFileSync(path, `${JSON.stringify({ time, quick, ...report }, null, 2)}\n`);
  return path;
}

function pick(names: readonly string[]): readonly Part[] {
  const unknown = names.find((name) => !PARTS.some((part) => part.name === name));
  if (unknown !== undefined) {
    if (SEPARATE_PARTS.has(unknown))
      throw new Error(
        `the part "${unknown}" runs alone, and its name comes first: npm run bench -- ${unknown}`,
      );
    const known = [...PARTS.map((part) => part.name), ...SEPARATE_PARTS.keys()];
    throw new Error(`no part "${unknown}": there are ${known.join(", ")}`);
  }
  return names.length === 0 ? PARTS : PARTS.filter((part) => names.includes(part.name));
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      quick: { type: "boolean", default: false },
      "data-dir": { type: "string" },
      json: { type: "string" },
      only: { type: "string" },
      base: { type: "string" },
      without: { type: "string" },
      rounds: { type: "string" },
    },
  });
  const parts = pick(positionals);
  if (values.rounds !== undefined && !/^[1-9]\d*$/.test(values.rounds))
    throw new Error(`--rounds must be a positive integer; got ${values.rounds}`);
  const options: WorkOptions = {
    only: values.only?.split(","),
    base: values.base && resolve(values.base),
    without: values.without?.split(","),
    rounds: values.rounds === undefined ? undefined : Number(values.rounds),
  };
  const workspace = new Workspace(values["data-dir"] && resolve(values["data-dir"]));
  process.on("exit", () => workspace.close());
  for (const [signal, exitCode] of [
    ["SIGINT", 130],
    ["SIGTERM", 143],
    ["SIGHUP", 129],
  ] as const) {
    process.on(signal, () => process.exit(exitCode));
  }
  const progress = (text: string): void => console.error(`... ${text}`);
  const report = await runParts(parts, { ...options, workspace, quick: values.quick, progress });
  print(report, values.quick);
  console.log(`Saved:    ${save(report, values.quick, values.json)}`);
  process.exit(report.failed.length > 0 ? 1 : 0);
}

/** The servers and clients would otherwise take the user's settings instead of their defaults. */
function removeUserSettings(): void {
  for (const name of Object.keys(process.env))
    if (/^(ETCD_|ETCDCTL_|SUNDIAL_(?!ETCD$|PYTHON$))/.test(name)) delete process.env[name];
}

try {
  removeUserSettings();
  const [first = "", ...args] = process.argv.slice(2);
  if (SEPARATE_PARTS.has(first)) process.exitCode = await runSeparatePart(first, args);
  else await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
}
