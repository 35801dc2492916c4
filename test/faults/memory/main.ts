/**
 * `npm run faults -- memory-limits`: servers in an enforced memory limit, under all kinds of load at once. See
 * docs/internals/reliability.md#memory-limits. Start reading at plan.ts, which chooses the steps, and then run.ts.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../../support/child-programs.ts";
import { lackOfMemoryCgroup } from "../../support/memory-cgroup.ts";
import { isInstalled } from "../../support/program.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";
import type { Subject } from "./limited-server.ts";
import { planOf } from "./plan.ts";
import { runPlan } from "./run.ts";
import { runScenario, SCENARIOS } from "./scenarios.ts";

isolateEnvironment();

const USAGE = `npm run faults -- memory-limits [options]
  --seed S          the first seed (default: 1)
  --seeds N         how many seeds to run (default: 1)
  --root CHECKOUT   the built checkout whose servers run (default: this one)
  --node PROGRAM    the Node.js that runs the servers (default: this one)
  --memory-mib M    each server's memory limit; the load stays the same (default: 512)
  --scenario NAME   print the figures of a fixed load instead: ${Object.keys(SCENARIOS).join(", ")}
  --count N         the number of the scenario's clients or members, or the MiB of its quota

It needs root, a memory cgroup (v1 or v2) and etcd.
exit codes: 0 passed; 1 failed; 2 invalid usage; 130 interrupted`;

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
const EXIT_INTERRUPTED = 130;

interface Flags {
  readonly subject: Subject;
  readonly seeds: readonly number[];
  readonly scenario: string | undefined;
  readonly count: number | undefined;
}

function flagsOf(args: string[]): Flags {
  const text = { type: "string" } as const;
  const options = {
    seed: text,
    seeds: text,
    root: text,
    node: text,
    "memory-mib": text,
    scenario: text,
    count: text,
  };
  const { values } = parseArgs({ args, options });
  const integer = (name: keyof typeof options): number | undefined => {
    const value = values[name];
    if (value === undefined) return undefined;
    if (!/^[1-9]\d*$/.test(value)) throw new Error(`--${name} must be a positive integer; got ${value}`);
    return Number(value);
  };
  const { scenario, node = process.execPath } = values;
  const root = resolve(values.root ?? ROOT);
  if (scenario !== undefined && !Object.hasOwn(SCENARIOS, scenario))
    throw new Error(`--scenario must be one of the names below; got ${scenario}`);
  if (!existsSync(join(root, "dist"))) throw new Error(`${root} has no dist/; run npm run build there`);
  if (!isInstalled(node, ["--version"])) throw new Error(`--node must be a Node.js program; got ${node}`);
  const firstSeed = integer("seed") ?? 1;
  return {
    subject: { root, node, memoryMib: integer("memory-mib") ?? 512 },
    seeds: Array.from({ length: integer("seeds") ?? 1 }, (_, at) => firstSeed + at),
    scenario,
    count: integer("count"),
  };
}

/** Returns whether all seeds passed. */
async function runSeeds({ seeds, subject }: Flags): Promise<boolean> {
  const failed: number[] = [];
  for (const seed of seeds) {
    console.log(`seed ${seed}: ${subject.root} on ${subject.node}, in ${subject.memoryMib} MiB`);
    const print = (line: string): void => console.log(`  ${line}`);
    const failure = await runPlan({ label: `seed-${seed}`, plan: planOf(seed), subject, print });
    console.log(`seed ${seed}: ${failure === undefined ? "passed" : `FAILED ${failure}`}`);
    if (failure !== undefined) failed.push(seed);
  }
  const list = failed.length === 0 ? "" : `; failed: ${failed.join(", ")}`;
  console.log(`${seeds.length - failed.length} of ${seeds.length} seeds passed${list}`);
  return failed.length === 0;
}

function exitWithUsage(problem: string): never {
  console.error(`${problem}\n\n${USAGE}`);
  process.exit(EXIT_USAGE);
}

let flags: Flags;
try {
  flags = flagsOf(process.argv.slice(2));
} catch (error) {
  exitWithUsage((error as Error).message);
}
const lack = lackOfMemoryCgroup();
if (lack !== undefined) exitWithUsage(lack);
// The programs, cgroups and data directories are removed when this process exits.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => process.exit(EXIT_INTERRUPTED));
const { scenario, subject, count } = flags;
const hasPassed = await (scenario === undefined ? runSeeds(flags) : runScenario(scenario, subject, count));
process.exit(hasPassed ? 0 : EXIT_FAILED);
