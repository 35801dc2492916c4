/** Compares `update` with etcd's STM and `cache` with etcd's watches, and measures how a cache scales. */
import type { Comparison } from "./harness/comparison.ts";
import type { CacheCost, Contest, JobsPlan, JobsResult } from "./harness/jobs-plan.ts";
import type { KvCluster } from "./harness/kv-cluster.ts";
import { median } from "./harness/median.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runForJson } from "./harness/run-program.ts";
import { buildWorkers, workerArgs } from "./harness/workers.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { prepareSundial } from "./sundial/sundial.ts";

const READERS = 100;
/** V8 optimizes code after thousands of calls, but one key allows only one update per disk sync. */
const WARM_UP_LOOPS = 16;
const WARM_UP: Contest = { contenders: 8, clients: 4 };
const CONTESTS: readonly Contest[] = [
  { contenders: 1, clients: 1 },
  { contenders: 8, clients: 1 },
  { contenders: 8, clients: 8 },
  { contenders: 100, clients: 1 },
  { contenders: 100, clients: 100 },
];
const FULL = { rounds: 3, warmUpMs: 3_000, contestMs: 1_000, writes: 50, keys: 10_000 };
const QUICK = { rounds: 1, warmUpMs: 100, contestMs: 500, writes: 10, keys: 1_000 };

async function leaderOf(cluster: KvCluster): Promise<string> {
  return cluster.addresses.split(",")[await cluster.leader()]!;
}

function describe({ contenders, clients }: Contest): string {
  if (contenders === 1) return "1 contender";
  return `${contenders} contenders, ${clients === 1 ? "one shared client" : "a client each"}`;
}

function compare(ours: readonly JobsResult[], theirs: readonly JobsResult[], peerName: string): Comparison[] {
  const row = (benchmark: string, unit: string, figure: (result: JobsResult) => number): Comparison => ({
    benchmark,
    unit,
    sundial: ours.map(figure),
    peer: theirs.map(figure),
    peerName,
  });
  const throughputs = CONTESTS.map(
    (contest, at): Comparison => ({
      ...row(`update, ${describe(contest)}`, "updates/s", ({ contests }) => contests[at]!.perSecond),
      target: { kind: "atLeast", ratio: 2 },
    }),
  );
  const slowest = CONTESTS.map((contest, at) =>
    row(`slowest update, ${describe(contest)}`, "ms", ({ contests }) => contests[at]!.slowestMs),
  );
  const delivery = row(`write until ${READERS} caches show it`, "ms", (round) => median(round.deliveriesMs)!);
  return [...throughputs, ...slowest, { ...delivery, target: { kind: "atMost", ratio: 1 } }];
}

async function measureLoads({ workspace, quick }: PartContext, server: string): Promise<Comparison[]> {
  const { rounds, keys } = quick ? QUICK : FULL;
  const sizes = Array.from({ length: rounds + 1 }, () => [keys, 10 * keys]).flat();
  const args = ["--expose-gc", ...workerArgs("cache-load", [server, ...sizes.map(String)])];
  // The first load of each size is a warm-up.
  const costs = (await runForJson<CacheCost[]>(workspace, process.execPath, args)).slice(2);
  const scaling = (name: string, unit: string, field: keyof CacheCost): Comparison => ({
    benchmark: `cache of ${(10 * keys).toLocaleString("en-US")} keys, ${name}`,
    unit,
    sundial: costs.filter((_, at) => at % 2 === 1).map((cost) => cost[field]),
    peer: costs.filter((_, at) => at % 2 === 0).map((cost) => cost[field]),
    peerName: "a tenth of the keys",
    target: { kind: "atMost", ratio: 12 },
  });
  const reads: Comparison = {
    benchmark: "traffic during 10,000 cached reads",
    unit: "bytes",
    sundial: costs.map(({ bytesSentByReads }) => bytesSentByReads),
    peer: [],
    peerName: "",
    target: { kind: "within", value: 0 },
  };
  return [reads, scaling("load time", "ms", "loadMs"), scaling("memory", "MiB", "memoryMib")];
}

async function run(context: PartContext): Promise<PartReport> {
  const { workspace, quick, progress } = context;
  const { rounds, warmUpMs, contestMs, writes } = quick ? QUICK : FULL;
  const [sundial, etcd] = await Promise.all([
    prepareSundial(workspace),
    prepareEtcd(workspace),
    buildWorkers(workspace),
  ]);
  const peer = typeof etcd === "string" ? undefined : etcd;
  const [cluster, peerCluster] = await Promise.all([sundial.start(), peer?.start()]);
  const runRound = async (round: number, [program, ...args]: readonly string[]): Promise<JobsResult> => {
    const plan: JobsPlan = {
      prefix: `jobs/${round}/`,
      warmUpLoops: WARM_UP_LOOPS,
      warmUpMs,
      contests: [WARM_UP, ...CONTESTS],
      contestMs,
      readers: READERS,
      writes,
      writePauseMs: 20,
    };
    const result = await runForJson<JobsResult>(workspace, program!, [...args, JSON.stringify(plan)]);
    return { ...result, contests: result.contests.slice(1) };
  };
  try {
    const ours: JobsResult[] = [];
    const theirs: JobsResult[] = [];
    for (let round = 1; round <= rounds; round++) {
      progress(`jobs: round ${round} of ${rounds}`);
      ours.push(await runRound(round, [process.execPath, ...workerArgs("jobs", [await leaderOf(cluster)])]));
      if (peerCluster !== undefined)
        theirs.push(await runRound(round, peerCluster.worker(await leaderOf(peerCluster), "jobs")));
    }
    const loads = await measureLoads(context, await leaderOf(cluster));
    return {
      comparisons: [...compare(ours, theirs, peer?.name ?? "etcd"), ...loads],
      measured: ["3 kv_servers, default settings, driven by KvClient", ...(peer ? [peer.measured] : [])],
      missing: typeof etcd === "string" ? [etcd] : [],
    };
  } finally {
    await Promise.all([cluster.stop(), peerCluster?.stop()]);
  }
}

export const jobs: Part = { name: "jobs", run };
