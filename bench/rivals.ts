import type { Comparison, Target } from "./harness/comparison.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { startWork } from "./harness/work.ts";
import { compareThroughputAndP99 } from "./harness/work-results.ts";
import { roundsOf, runOnNewCluster, type Side, sideOf, THROUGHPUT_TO_BASE } from "./harness/work-rounds.ts";
import { type Rival, type Servers, serversOf } from "./harness/work-servers.ts";
import { buildWorkers, ROOT } from "./harness/workers.ts";
import { FRESH, selectWorkloads, type Workload, workOf } from "./harness/workloads.ts";
import type { Workspace } from "./harness/workspace.ts";
import { bareNode } from "./peers/bare-node/bare-node.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { prepareNats } from "./peers/nats/nats.ts";
import { prepareZooKeeper } from "./peers/zookeeper/zookeeper.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { startBuild } from "./sundial/sundial-servers.ts";

/** Large values come last, because they leave the most background work. */
const WORKLOAD_IDS = ["put-64", "put-1", "put-large"];
/** Each cluster first serves this many puts, so that the JVM and V8 have compiled their code. */
const WARM_UP_CALLS = 60_000;
const WARM_UP_BURST = { warmUpMs: 0, measureMs: 250 };

/** The target for Sundial's throughput as a ratio to a peer's, by the id of the workload. */
type Targets = Readonly<Record<string, number>>;

const AHEAD = sameTargets(1);

interface Peer {
  /** Returns the peer, or one line that says what to install for it. */
  readonly prepare: (workspace: Workspace) => Promise<Rival | string> | Rival;
  readonly targets: Targets;
}

/** The keys are the names that `--without` accepts. */
const PEERS: Readonly<Record<string, Peer>> = {
  etcd: { prepare: prepareEtcdRival, targets: AHEAD },
  zookeeper: { prepare: prepareZooKeeper, targets: AHEAD },
  nats: { prepare: prepareNats, targets: AHEAD },
  bare: { prepare: bareNode, targets: { "put-1": 0.8, "put-large": 0.7 } },
};

/** Compares puts with other replicated stores, and with the limit for Node.js. */
export const rivals: Part = {
  name: "rivals",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, base, only = WORKLOAD_IDS, without = [] } = context;
    requireAmong("--only", only, WORKLOAD_IDS);
    requireAmong("--without", without, Object.keys(PEERS));
    const workloads = WORKLOAD_IDS.filter((id) => only.includes(id)).flatMap((id) => selectWorkloads([id]));
    await prepareSundial(workspace);
    await buildWorkers(workspace);
    const ours = sideOf("Sundial", workloads, () => startBuild(workspace, ROOT));
    const others = new Map<Side, Targets>();
    const measured = ["3 kv_servers, driven by KvClient"];
    const missing: string[] = [];
    for (const [name, { prepare, targets }] of Object.entries(PEERS)) {
      if (without.includes(name)) continue;
      const rival = await prepare(workspace);
      if (typeof rival === "string") missing.push(rival);
      else {
        measured.push(rival.measured);
        others.set(sideOf(rival.name, workloads, rival.start), targets);
      }
    }
    if (base !== undefined) {
      const side = sideOf("base", workloads, () => startBuild(workspace, base));
      others.set(side, sameTargets(THROUGHPUT_TO_BASE));
    }
    for (const { round, order } of roundsOf(context, [ours, ...others.keys()]))
      for (const side of order) {
        context.progress(`rivals, round ${round}: ${side.name}`);
        await runOnNewCluster(context, side, workloads, (servers) => warmUp(context, servers));
      }
    return { comparisons: workloads.flatMap((one) => compare(ours, others, one)), measured, missing };
  },
};

function sameTargets(ratio: number): Targets {
  return Object.fromEntries(WORKLOAD_IDS.map((id) => [id, ratio]));
}

function requireAmong(option: string, names: readonly string[], known: readonly string[]): void {
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`${option} accepts ${known.join(", ")}; got ${unknown}`);
}

async function prepareEtcdRival(workspace: Workspace): Promise<Rival | string> {
  const etcd = await prepareEtcd(workspace);
  if (typeof etcd === "string") return etcd;
  const start = async (): Promise<Servers> => {
    const cluster = await etcd.start();
    return serversOf(cluster, (addresses) => cluster.worker(addresses));
  };
  return { ...etcd, start };
}

async function warmUp({ workspace, quick }: PartContext, servers: Servers): Promise<void> {
  const work = { ...workOf(FRESH, WARM_UP_BURST), prefix: "warm-up/" };
  const client = await startWork(workspace, servers.client(work), work, servers.pids);
  let callsLeft = quick ? 1 : WARM_UP_CALLS;
  while (callsLeft > 0) callsLeft -= (await client.measure()).operations;
  await client.finish();
}

function compare(ours: Side, others: ReadonlyMap<Side, Targets>, workload: Workload): Comparison[] {
  if (others.size === 0) return compareThroughputAndP99(ours, undefined, workload, undefined);
  return [...others].flatMap(([peer, targets]) => {
    const ratio = targets[workload.id];
    const target: Target | undefined = ratio === undefined ? undefined : { kind: "atLeast", ratio };
    return compareThroughputAndP99(ours, peer, workload, target);
  });
}
