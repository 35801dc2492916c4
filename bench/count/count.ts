/**
 * This folder counts the work per call of a build, which unlike its CPU time hardly varies between runs. Start reading at
 * `countWorkload` below, and continue with `worker.ts`. bench/README.md describes what the counts include.
 */
import { readFileSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../test/support/free-ports.ts";
import { SERVERS } from "../harness/kv-cluster.ts";
import { runForJson } from "../harness/run-program.ts";
import { compiledPath } from "../harness/workers.ts";
import type { Workload } from "../harness/workloads.ts";
import type { Workspace } from "../harness/workspace.ts";
import { type CountTotals, planOf } from "./plan.ts";
import { ScriptSteps } from "./steps.ts";

/** Optimised code allocates less, but when V8 optimises a function depends on timing. These flags leave it out. */
const V8_FLAGS = ["--max-opt=1", "--predictable", "--random-seed=1", "--no-flush-bytecode", "--expose-gc"];
/** All file operations must pass through the one thread that `LockStep` controls. */
const ENVIRONMENT = { UV_THREADPOOL_SIZE: "1", UV_USE_IO_URING: "0", NODE_OPTIONS: "" };

/** The work per call of three servers and their client. */
export interface Count {
  readonly steps: number;
  readonly allocatedBytes: number;
  readonly writtenBytes: number;
  /** The steps by file and function name. */
  readonly functions: ReadonlyMap<string, number>;
}

const scripts = new Map<string, ScriptSteps>();
let runs = 0;

/** Runs a workload on a new cluster of the build in `root`, and counts its work. */
export async function countWorkload(workspace: Workspace, root: string, workload: Workload): Promise<Count> {
  const name = `count-${++runs}`;
  const plan = planOf(workload, root, workspace.subdirectory(name), await freePorts(SERVERS));
  const args = [...V8_FLAGS, compiledPath("count/worker"), JSON.stringify(plan)];
  const totals = await runForJson<CountTotals>(workspace, process.execPath, args, { env: ENVIRONMENT });
  workspace.removeSubdirectory(name);
  const functions = new Map<string, number>();
  for (const script of totals.coverage.filter(isProduct)) {
    for (const [functionName, steps] of stepsOf(script)) {
      const label = `${basename(script.url)} ${functionName || "(anonymous)"}`;
      functions.set(label, (functions.get(label) ?? 0) + steps / plan.calls);
    }
  }
  return {
    steps: [...functions.values()].reduce((sum, steps) => sum + steps, 0),
    allocatedBytes: totals.allocatedBytes / plan.calls,
    writtenBytes: totals.writtenBytes / plan.calls,
    functions,
  };
}

/** Whether a script belongs to the build or its dependencies, and not to Node or the benchmark. */
function isProduct({ url }: Profiler.ScriptCoverage): boolean {
  return url.startsWith("file:") && !url.includes("/.cache/sundial-bench/");
}

function stepsOf({ url, functions }: Profiler.ScriptCoverage): Map<string, number> {
  const uncounted = functions.find(({ isBlockCoverage, ranges }) => !isBlockCoverage && ranges[0]!.count > 0);
  if (uncounted !== undefined)
    throw new Error(
      `V8 has no block counts for ${uncounted.functionName} in ${url}; is it from a code cache?`,
    );
  if (!scripts.has(url)) scripts.set(url, new ScriptSteps(readFileSync(fileURLToPath(url), "utf8")));
  return scripts.get(url)!.byFunction(functions);
}
