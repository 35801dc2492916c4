/** Compares Python's asyncio client with its blocking client. See README.md. */
import { join } from "node:path";
import { ask, leaderOf, race } from "./clients.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runProgram } from "./harness/run-program.ts";
import { findTool } from "./harness/tool.ts";
import { ROOT } from "./harness/workers.ts";
import { prepareSundial } from "./sundial/sundial.ts";

async function run(context: PartContext): Promise<PartReport> {
  const { workspace, quick } = context;
  const python = findTool("python3");
  if (python === undefined) return { comparisons: [], measured: [], missing: ["asyncio: Python 3.15"] };
  const program = [python, "-B", join(ROOT, "bench", "peers", "clients", "concurrency.py")];
  const cluster = await (await prepareSundial(workspace)).start();
  const sides = [
    [cluster, [...program, "tasks"]],
    [cluster, [...program, "threads"]],
  ] as const;
  const comparisons = await race(context, ["asyncio, 64 tasks", "64 threads"], sides, quick ? 1_000 : 10_000);
  const threadsFor = async (watches: number): Promise<number> => {
    const command = [...program, "watches", await leaderOf(cluster), String(watches)];
    return (await ask<{ threads: number }>(context, command)).threads;
  };
  comparisons.push({
    benchmark: "asyncio: 1,000 watches",
    unit: "threads",
    sundial: [await threadsFor(1_000)],
    peer: [await threadsFor(1)],
    peerName: "one watch",
    target: { kind: "atMost", ratio: 1 },
  });
  await cluster.stop();
  const version = (await runProgram(workspace, python, ["-V"])).trim();
  return { comparisons, measured: [`asyncio: ${version}; 3 servers, all calls to the leader`], missing: [] };
}

export const pythonAsyncio: Part = { name: "asyncio", run };
