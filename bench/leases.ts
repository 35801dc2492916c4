import type { Comparison } from "./harness/comparison.ts";
import type { KvCluster } from "./harness/kv-cluster.ts";
import type { ExpiryResult, LeasesPlan } from "./harness/leases-plan.ts";
import { cpuMicroseconds, ownMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { sleep } from "./harness/poll.ts";
import { runForJson } from "./harness/run-program.ts";
import { buildWorkers, workerArgs } from "./harness/workers.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { prepareSundial } from "./sundial/sundial.ts";

const KEY_COUNTS = [100_000, 1_000_000];
/** On two cores, etcd slows down so much with more leases that they expire before all are written. */
const PEER_KEYS_MAX = 100_000;
const QUICK_KEY_COUNTS = [2_000];
/** The time that is allowed for the load. It must be known in advance, because it determines the TTLs. */
const LOAD_MS = 20_000;
const FIRST_LOAD_MS_PER_KEY = 0.5;
/** A later load may take this multiple of the time per key that the same system needed before. */
const LOAD_MARGIN_FACTOR = 1.5;
const IDLE_MS = 20_000;
const QUICK_IDLE_MS = 1_000;
/** The time for the quiet client to start and connect. */
const CONNECT_MS = 5_000;
const MIB = 2 ** 20;

const ROWS = {
  memory: { name: "memory", unit: "MiB" },
  idleCpu: { name: "idle CPU time", unit: "ms/s" },
  p99: { name: "p99 during the expiry", unit: "ms" },
  rate: { name: "expiry rate", unit: "keys/s" },
} as const;
type Row = keyof typeof ROWS;
type Figures = Record<Row | "loadMsPerKey", number>;

/** The cost of many keys with a TTL, while they wait and when they all expire, beside etcd. */
export const leases: Part = {
  name: "leases",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick, only, progress } = context;
    const sundial = await prepareSundial(workspace);
    await buildWorkers(workspace);
    const etcd = await prepareEtcd(workspace);
    const hasEtcd = typeof etcd !== "string";
    const comparisons: Comparison[] = [];
    const counts = quick
      ? QUICK_KEY_COUNTS
      : KEY_COUNTS.filter((keys) => only?.includes(String(keys)) ?? true);
    let own: Figures | undefined;
    for (const keys of counts) {
      progress(`leases, ${keys} keys: Sundial`);
      own = await measure(context, keys, own, await sundial.start(), (address) => [
        process.execPath,
        ...workerArgs("leases", [address]),
      ]);
      let peer: Figures | undefined;
      if (hasEtcd && keys <= PEER_KEYS_MAX && !context.without?.includes("etcd")) {
        progress(`leases, ${keys} keys: ${etcd.name}`);
        const cluster = await etcd.start();
        peer = await measure(context, keys, undefined, cluster, (address) =>
          cluster.worker(address, "leases"),
        );
      }
      for (const row of Object.keys(ROWS) as Row[])
        comparisons.push({
          benchmark: `${keys.toLocaleString("en-US")} expiring keys: ${ROWS[row].name}`,
          unit: ROWS[row].unit,
          sundial: [own[row]],
          peer: peer === undefined ? [] : [peer[row]],
          peerName: hasEtcd ? etcd.name : "etcd",
        });
    }
    return { comparisons, measured: hasEtcd ? [etcd.measured] : [], missing: hasEtcd ? [] : [etcd] };
  },
};

/**
 * Takes all figures on a new cluster, and stops it.
 * @param earlier  the same system's figures for fewer keys
 * @param client  returns the command line of the system's client
 */
async function measure(
  { workspace, quick }: PartContext,
  keys: number,
  earlier: Figures | undefined,
  cluster: KvCluster,
  client: (address: string) => readonly string[],
): Promise<Figures> {
  const idleMs = quick ? QUICK_IDLE_MS : IDLE_MS;
  const allowedMsPerKey = earlier ? earlier.loadMsPerKey * LOAD_MARGIN_FACTOR : FIRST_LOAD_MS_PER_KEY;
  const startMs = Date.now();
  const idleFromMs = startMs + LOAD_MS + keys * allowedMsPerKey;
  const expiryMs = idleFromMs + idleMs + CONNECT_MS;
  const leader = await cluster.leader();
  const [command, ...args] = client(cluster.addresses.split(",")[leader]!);
  const run = <Result>(step: LeasesPlan["step"]): Promise<Result> => {
    const plan: LeasesPlan = { step, keys, writers: 256, expiryMs, intervalMs: 10, limitMs: 60_000 };
    return runForJson(workspace, command!, [...args, JSON.stringify(plan)]);
  };
  try {
    await run("load");
    if (Date.now() > idleFromMs) throw new Error(`writing ${keys} keys took too long for their TTL`);
    const loadMsPerKey = (Date.now() - startMs) / keys;
    const memory = Math.max(...cluster.pids.map(ownMemoryBytes)) / MIB;

    await sleep(idleFromMs - Date.now());
    const cpuBefore = cpuMicroseconds(cluster.pids);
    await sleep(idleMs);
    const idleCpu = (cpuMicroseconds(cluster.pids) - cpuBefore) / idleMs;

    const { latenciesMs, expiredPerSecond: rate } = await run<ExpiryResult>("expiry");
    if ((await cluster.leader()) !== leader)
      throw new Error("the leader has changed, which postpones the expiry");
    const p99 = latenciesMs.toSorted((a, b) => a - b)[Math.ceil(0.99 * latenciesMs.length) - 1]!;
    return { memory, idleCpu, p99, rate, loadMsPerKey };
  } finally {
    await cluster.stop();
  }
}
