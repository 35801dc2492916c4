/** Measures a client's useful throughput during and after a burst that outlasts its timeout. */
import type { Comparison } from "./harness/comparison.ts";
import type { Contestant } from "./harness/kv-cluster.ts";
import { OVERLOAD_WORKLOADS, type OverloadPlan, type OverloadResult } from "./harness/overload-plan.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runForJson } from "./harness/run-program.ts";
import { buildWorkers, workerArgs } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareSundial } from "./sundial/sundial.ts";

const FULL = { rounds: 3, timeoutMs: 2_000, steadyMs: 3_000, burstMs: 6_000 };
const QUICK = { rounds: 1, timeoutMs: 1_000, steadyMs: 300, burstMs: 1_200 };

/** Runs a plan on a new cluster, so that one round's backlog cannot affect the next. */
async function runRound(
  workspace: Workspace,
  sundial: Contestant,
  plan: OverloadPlan,
): Promise<OverloadResult> {
  const cluster = await sundial.start();
  try {
    const addresses = cluster.addresses.split(",");
    const leaderFirst = new Set([addresses[await cluster.leader()]!, ...addresses]);
    const args = workerArgs("overload", [[...leaderFirst].join(), JSON.stringify(plan)]);
    return await runForJson<OverloadResult>(workspace, process.execPath, args);
  } finally {
    await cluster.stop();
  }
}

function compare(workload: string, results: readonly OverloadResult[]): Comparison[] {
  const throughput = (phase: "during" | "after"): Comparison => ({
    benchmark: `${workload}, ${phase} a burst`,
    unit: "successes/s",
    sundial: results.map((result) => result[phase]),
    peer: results.map(({ peak }) => peak),
    peerName: "peak",
    target: { kind: "atLeast", ratio: 0.7 },
  });
  const failures: Comparison = {
    benchmark: `${workload}, timed out in a burst`,
    unit: "%",
    sundial: results.map(({ failedShare }) => 100 * failedShare),
    peer: [],
    peerName: "",
  };
  return [throughput("during"), throughput("after"), failures];
}

async function run(context: PartContext): Promise<PartReport> {
  const { workspace, quick, only, progress } = context;
  const { rounds: defaultRounds, ...times } = quick ? QUICK : FULL;
  const { rounds = defaultRounds } = context;
  const [sundial] = await Promise.all([prepareSundial(workspace), buildWorkers(workspace)]);
  const comparisons: Comparison[] = [];
  for (const workload of OVERLOAD_WORKLOADS.filter((name) => only?.includes(name) ?? true)) {
    const results: OverloadResult[] = [];
    for (let round = 1; round <= rounds; round++) {
      progress(`overload: ${workload}, round ${round} of ${rounds}`);
      results.push(await runRound(workspace, sundial, { ...times, workload }));
    }
    comparisons.push(...compare(workload, results));
  }
  const measured = `3 kv_servers, default settings, driven by one KvClient with a timeout of ${times.timeoutMs} ms`;
  return { comparisons, measured: [measured], missing: [] };
}

export const overload: Part = { name: "overload", run };
