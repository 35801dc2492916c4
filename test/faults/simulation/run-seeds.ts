import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { loaderFlags } from "../../support/loader-flags.ts";
import { runSeed, type SeedReport } from "./run-seed.ts";
import type { Limits } from "./scenario.ts";
import { RARE, type RareName } from "./sightings.ts";

/** What a worker is asked for, and answers with a `TimedReport`. */
export interface SeedOrder {
  readonly seed: number;
  readonly limits: Limits;
  readonly isTwice: boolean;
}

export interface TimedReport extends SeedReport {
  /** Of the processor. */
  readonly cpuMs: number;
}

export interface RunOptions {
  readonly from: number;
  readonly count: number;
  /** Processes that share the seeds; with 1 it is this one. */
  readonly jobs: number;
  readonly limits: Limits;
  /** One in so many seeds is run twice, and must be the same run both times; 0: none is. */
  readonly twiceEvery: number;
  readonly stopsAtFirst: boolean;
  readonly onFailure: (report: SeedReport) => void;
}

/** What many runs came to. */
export class Totals {
  seeds = 0;
  failed = 0;
  steps = 0;
  operations = 0;
  answered = 0;
  cpuMs = 0;
  /** In how many runs each rare moment came. */
  readonly rare: Map<RareName, number> = new Map(RARE.map((name) => [name, 0]));

  add(report: TimedReport): void {
    this.seeds += 1;
    this.steps += report.steps;
    this.operations += report.operations;
    this.answered += report.answered;
    this.cpuMs += report.cpuMs;
    if (report.violation !== undefined) this.failed += 1;
    for (const [name] of report.rare) this.rare.set(name, this.rare.get(name)! + 1);
  }

  get unseen(): RareName[] {
    return RARE.filter((name) => this.rare.get(name) === 0);
  }
}

type Run = (order: SeedOrder) => Promise<TimedReport>;

/** Runs seeds one after the other, in as many processes as are asked for. */
export async function runSeeds(options: RunOptions): Promise<Totals> {
  const { from, count, limits, twiceEvery, stopsAtFirst, onFailure, jobs } = options;
  const totals = new Totals();
  let next = from;
  const work = async (run: Run): Promise<void> => {
    while (next < from + count && !(stopsAtFirst && totals.failed > 0)) {
      const seed = next++;
      const report = await run({ seed, limits, isTwice: twiceEvery > 0 && seed % twiceEvery === 0 });
      totals.add(report);
      if (report.violation !== undefined) onFailure(report);
    }
  };
  if (jobs === 1) await work(carryOut);
  else await Promise.all(Array.from({ length: Math.min(jobs, count) }, () => workInChild(work)));
  return totals;
}

/** In the process that is asked to. */
export async function carryOut({ seed, limits, isTwice }: SeedOrder): Promise<TimedReport> {
  const before = process.cpuUsage();
  const report = await runSeed(seed, limits);
  const { user, system } = process.cpuUsage(before);
  const timed = { ...report, cpuMs: (user + system) / 1000 };
  if (!isTwice) return timed;
  const { traceHash } = await runSeed(seed, limits);
  if (traceHash === report.traceHash) return timed;
  return {
    ...timed,
    violation: `the second run was another one (trace ${traceHash}, not ${report.traceHash})`,
  };
}

/** Workers wait for the next series: V8 takes as long to compile the simulator as a dozen seeds take. */
const idle: ChildProcess[] = [];

// Waiting for their end has their time counted as this process's.
process.once("beforeExit", () => {
  for (const child of idle.splice(0)) {
    child.ref();
    if (child.connected) child.disconnect();
  }
});

async function workInChild(work: (run: Run) => Promise<void>): Promise<void> {
  const worker = new URL("seed-worker.ts", import.meta.url);
  while (idle.at(-1)?.connected === false) idle.pop();
  const child =
    idle.pop() ??
    fork(fileURLToPath(worker), {
      execArgv: [...loaderFlags(worker), "--min-semi-space-size=64", "--max-semi-space-size=64"],
    });
  child.ref();
  child.channel?.ref();
  const run: Run = (order) =>
    new Promise((resolve, reject) => {
      const over = (): void => reject(new Error(`the process that ran seed ${order.seed} has ended`));
      child.once("exit", over);
      child.once("message", (report: TimedReport) => {
        child.off("exit", over);
        resolve(report);
      });
      child.send(order);
    });
  try {
    await work(run);
  } finally {
    child.unref();
    child.channel?.unref();
    if (child.connected) idle.push(child);
  }
}
