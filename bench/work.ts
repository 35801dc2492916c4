import { freePorts } from "../test/support/free-ports.ts";
import { RealGateway } from "../test/support/real-server.ts";
import type { Comparison, Target } from "./harness/comparison.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runFromStart, runInTurns } from "./harness/steady-rounds.ts";
import { findTool } from "./harness/tool.ts";
import { compareWork, describeRepeats } from "./harness/work-results.ts";
import {
  roundsOf,
  runOn,
  runOnNewCluster,
  type Side,
  sideOf,
  THROUGHPUT_TO_BASE,
} from "./harness/work-rounds.ts";
import { kvWork, type Servers, serversOf } from "./harness/work-servers.ts";
import { buildWorkers, ROOT } from "./harness/workers.ts";
import {
  AGED,
  FRESH,
  fillsFor,
  GROUPS,
  selectWorkloads,
  type Workload,
  workOf,
} from "./harness/workloads.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import type { EtcdCluster } from "./peers/etcd/etcd-cluster.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { startBuild } from "./sundial/sundial-servers.ts";

const AGED_TO_FRESH = 0.85;
const LATENCY_TO_ETCD: Target = { kind: "alwaysAtMost", ratio: 0.5 };

/** A new cluster runs these workloads first, so that V8 has compiled the code for both single and batched calls. */
const WARM_UP = selectWorkloads(["put-1", "get-1", "put-64"]);
const WARM_UP_TIMES = { warmUpMs: 0, measureMs: 3_000 };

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
    const { workspace, base, without = [] } = context;
    if (without.some((name) => name !== "etcd" && name !== "gateway"))
      throw new Error(`--without accepts etcd and gateway; got ${without.join()}`);
    const canDelaySyncs = findTool("strace") !== undefined && findTool("gcc") !== undefined;
    const missing = canDelaySyncs ? [] : ["syncs of 50 ms: apt install strace gcc"];
    const workloads = selectWorkloads(context.only).filter(
      (one) => one.syncDelayMs === undefined || missing.length === 0,
    );
    await prepareSundial(workspace);
    await buildWorkers(workspace);
    const etcd = without.includes("etcd") ? undefined : await prepareEtcd(workspace);
    const sides: Sides = { ours: sideOf("Sundial", workloads, () => startBuild(workspace, ROOT)) };
    const measured = ["3 kv_servers, or one gateway before etcd, driven by KvClient"];
    if (base !== undefined)
      sides.base = sideOf("base", workloads, () => startBuild(workspace, base, "base-"));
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
    if (typeof etcd === "string") missing.push(etcd);
    await measureThroughput(context, Object.values(sides));
    const stores = Object.values(sides).filter((side) => side !== sides.gateway);
    for (const one of workloads.filter(isSteady))
      await (one.isCold ? runFromStart : runInTurns)(context, stores, one);
    return { comparisons: compare(sides), measured: [...measured, ...describeRepeats(stores)], missing };
  },
};

function isSteady({ work: { kind } }: Workload): boolean {
  return kind === "steady";
}

async function measureThroughput(context: PartContext, sides: readonly Side[]): Promise<void> {
  for (const { round, order } of roundsOf(context, sides))
    for (const [group, members] of Object.entries(GROUPS))
      for (const side of order) {
        const selected = members.filter((one) => side.figures.has(one) && !isSteady(one));
        if (selected.length === 0) continue;
        context.progress(`work, round ${round}, ${group}: ${side.name}`);
        const peakMib = await runOnNewCluster(context, side, selected, (servers) =>
          warmUp(context, servers, selected[0]!),
        );
        // The peak includes mapped files, so for a large store it only shows the size of the data.
        if (group !== "uncached") side.peakMib[round - 1] = Math.max(side.peakMib[round - 1] ?? 0, peakMib);
      }
}

async function gatewayTo(workspace: Workspace, etcd: EtcdCluster): Promise<Servers> {
  const [port] = await freePorts(1);
  const gateway = new RealGateway(etcd.addresses, {
    port: port!,
    flags: [],
    launch: workspace.launcher("gateway"),
  });
  gateway.start();
  await gateway.line(/listening/);
  return {
    client: () => kvWork(ROOT, `127.0.0.1:${port}`),
    pids: [gateway.pid, ...etcd.pids],
    stop: () => gateway.kill("SIGKILL").then(() => etcd.stop()),
  };
}

async function warmUp(context: PartContext, servers: Servers, first: Workload): Promise<void> {
  if (first.isCold) return;
  const warmUps = WARM_UP.map((one) => ({ ...workOf(one, WARM_UP_TIMES), prefix: `warm-up/${one.id}/` }));
  for (const one of [...warmUps.flatMap(fillsFor), ...warmUps]) await runOn(context, servers, one);
}

function atLeast(ratio: number | undefined): Target | undefined {
  return ratio === undefined ? undefined : { kind: "atLeast", ratio };
}

function compare({ ours, base, etcd, gateway }: Sides): Comparison[] {
  const rows: Comparison[] = [];
  for (const one of ours.figures.keys()) {
    const isLatency = isSteady(one);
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
