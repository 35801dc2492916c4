import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Comparison, Target } from "./harness/comparison.ts";
import { freePorts } from "./harness/free-port.ts";
import { peakMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { runWork, type Work, type WorkFigures } from "./harness/work.ts";
import { compareWork, type WorkResults } from "./harness/work-results.ts";
import { kvWork, type Servers, serversOf } from "./harness/work-servers.ts";
import { buildWorkers, ROOT } from "./harness/workers.ts";
import {
  AGED,
  FRESH,
  fillsFor,
  GROUPS,
  selectWorkloads,
  type Times,
  type Workload,
  workOf,
} from "./harness/workloads.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import type { EtcdCluster } from "./peers/etcd/etcd-cluster.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const AGED_TO_FRESH = 0.85;
const LATENCY_TO_ETCD: Target = { kind: "alwaysAtMost", ratio: 0.5 };
const THROUGHPUT_TO_BASE = 0.95;

const ROUNDS = 3;
/** Under these loads, a server writes a checkpoint at least once a second. */
const TIMES = { warmUpMs: 2_000, measureMs: 5_000 };
const STEADY_TIMES = { warmUpMs: 20_000, measureMs: 25_000 };
const COLD_TIMES = { warmUpMs: 0, measureMs: 3_000 };
/** A new cluster runs these workloads first, so that V8 has compiled the code for both single and batched calls. */
const WARM_UP = selectWorkloads(["put-1", "get-1", "put-64"]);
const WARM_UP_TIMES = { warmUpMs: 0, measureMs: 3_000 };
/** Lets the servers finish the background work of one workload before the next begins. */
const PAUSE_MS = 1_000;
const QUICK_TIMES = { warmUpMs: 50, measureMs: 200 };
const QUICK_KEYS = 2_000;
const START_TIMEOUT_MS = 30_000;
const MIB = 2 ** 20;

interface Side extends WorkResults {
  readonly start: () => Promise<Servers>;
  /** Of the process that held the most, in each round. */
  readonly peakMib: number[];
}

interface Sides {
  ours: Side;
  base?: Side;
  etcd?: Side;
  gateway?: Side;
}

/** Runs many workloads, each from one client process, on Sundial, another build, etcd, and the gateway to etcd. */
export const work: Part = {
  name: "work",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick, base, without = [], rounds = quick ? 1 : ROUNDS } = context;
    if (without.some((name) => name !== "etcd" && name !== "gateway"))
      throw new Error(`--without accepts etcd and gateway; got ${without.join()}`);
    const workloads = selectWorkloads(context.only);
    await prepareSundial(workspace);
    await buildWorkers(workspace);
    const etcd = without.includes("etcd") ? undefined : await prepareEtcd(workspace);
    const startBuild = async (root: string): Promise<Servers> =>
      serversOf(await SundialCluster.start(workspace, root), (addresses) => kvWork(root, addresses));
    const sides: Sides = { ours: sideOf("Sundial", workloads, () => startBuild(ROOT)) };
    const measured = ["3 kv_servers, or one gateway before etcd, driven by KvClient"];
    if (base !== undefined) sides.base = sideOf("base", workloads, () => startBuild(base));
    if (typeof etcd === "object") {
      measured.push(etcd.measured);
      sides.etcd = sideOf(etcd.name, workloads, async () => {
        const cluster = await etcd.start();
        return serversOf(cluster, (addresses) => cluster.worker(addresses));
      });
      const forGateway = workloads.filter((one) => one.gateway !== undefined);
      if (!without.includes("gateway"))
        sides.gateway = sideOf("gateway", forGateway, async () => gatewayTo(workspace, await etcd.start()));
    }
    const order = Object.values(sides) as Side[];
    for (let round = 1; round <= rounds; round++)
      for (const [group, members] of Object.entries(GROUPS))
        for (const side of round % 2 === 1 ? order : order.toReversed()) {
          const selected = members.filter((one) => side.figures.has(one));
          if (selected.length === 0) continue;
          context.progress(`work, round ${round}, ${group}: ${side.name}`);
          const peakMib = await runGroup(context, side, selected);
          // The peak includes mapped files, so for a large store it only shows the size of the data.
          if (group !== "uncached") side.peakMib[round - 1] = Math.max(side.peakMib[round - 1] ?? 0, peakMib);
        }
    return { comparisons: compare(sides), measured, missing: typeof etcd === "string" ? [etcd] : [] };
  },
};

function sideOf(name: string, workloads: readonly Workload[], start: Side["start"]): Side {
  return { name, start, figures: new Map(workloads.map((one) => [one, []])), peakMib: [] };
}

async function gatewayTo(workspace: Workspace, etcd: EtcdCluster): Promise<Servers> {
  const [port] = await freePorts(1);
  const flags = ["--engine=etcd", `--etcd=${etcd.addresses}`, `--port=${port}`];
  const running = workspace.start("gateway", process.execPath, [join(ROOT, "bin", "kv_server"), ...flags]);
  await poll(
    "the gateway",
    START_TIMEOUT_MS,
    async () => running.output().includes("listening") || undefined,
  );
  return {
    client: () => kvWork(ROOT, `127.0.0.1:${port}`),
    pids: [running.pid, ...etcd.pids],
    stop: () => running.stop("SIGKILL").then(() => etcd.stop()),
  };
}

function timesOf({ isCold, warmUpMs = TIMES.warmUpMs, work: { kind } }: Workload): Times {
  if (isCold) return COLD_TIMES;
  return kind === "steady" ? STEADY_TIMES : { ...TIMES, warmUpMs };
}

function shortened(full: Work): Work {
  return {
    ...full,
    ...QUICK_TIMES,
    keys: Math.min(full.keys, QUICK_KEYS),
    ...(full.historyPuts && { historyPuts: QUICK_KEYS }),
  };
}

/** Runs workloads on a new cluster, and returns the peak memory of its largest server in MiB. */
async function runGroup(
  { workspace, quick }: PartContext,
  side: Side,
  workloads: readonly Workload[],
): Promise<number> {
  const { client, pids, stop } = await side.start();
  const run = (one: Work): Promise<WorkFigures> =>
    runWork(workspace, client(one), quick ? shortened(one) : one, pids);
  const pause = async (): Promise<void> => {
    if (!quick) await sleep(PAUSE_MS);
    await runProgram(workspace, "sync", []);
  };
  const measured = workloads.map((one) => workOf(one, timesOf(one)));
  const warmUps = warmUpsFor(workloads[0]!);
  // Fill first, so that the warm-up's checkpoints move the records to disk before they are read.
  for (const fill of [...measured, ...warmUps].flatMap(fillsFor)) await run(fill);
  for (const warmUp of warmUps) await run(warmUp);
  for (const [at, one] of workloads.entries()) {
    await pause();
    side.figures.get(one)!.push(await run(measured[at]!));
  }
  const peakBytes = Math.max(...pids.map(peakMemoryBytes));
  await stop();
  await pause();
  return peakBytes / MIB;
}

function warmUpsFor(first: Workload): Work[] {
  // The latency workload has its own warm-up. This one would leave a faster contestant more history to compact.
  if (first.isCold || first.work.kind === "steady") return [];
  return WARM_UP.map((one) => ({ ...workOf(one, WARM_UP_TIMES), prefix: `warm-up/${one.id}/` }));
}

function atLeast(ratio: number | undefined): Target | undefined {
  return ratio === undefined ? undefined : { kind: "atLeast", ratio };
}

function compare({ ours, base, etcd, gateway }: Sides): Comparison[] {
  const rows: Comparison[] = [];
  for (const one of ours.figures.keys()) {
    const isLatency = one.work.kind === "steady";
    const target = isLatency && !one.isCold ? LATENCY_TO_ETCD : atLeast(one.sundial);
    if (etcd !== undefined || base === undefined) rows.push(...compareWork(ours, etcd, one, target));
    if (base !== undefined)
      rows.push(...compareWork(ours, base, one, isLatency ? undefined : atLeast(THROUGHPUT_TO_BASE)));
  }
  const [aged, fresh] = [AGED, FRESH].map((one) => ours.figures.get(one)?.map(({ rate }) => rate));
  if (aged !== undefined && fresh !== undefined)
    rows.push({
      benchmark: AGED.name,
      unit: "1/s",
      peerName: "below it",
      sundial: aged,
      peer: fresh,
      target: atLeast(AGED_TO_FRESH),
    });
  for (const peer of [etcd, base])
    if (peer !== undefined && peer.peakMib.length > 0)
      rows.push({
        benchmark: "peak memory of a server",
        unit: "MiB",
        peerName: peer.name,
        sundial: ours.peakMib,
        peer: peer.peakMib,
      });
  if (gateway !== undefined)
    for (const one of gateway.figures.keys())
      rows.push(...compareWork(gateway, etcd, one, atLeast(one.gateway), `gateway: ${one.name}`));
  return rows;
}
