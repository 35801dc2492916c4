import { tmpdir } from "node:os";
import { join } from "node:path";
import type { EmbeddedCluster, startCluster } from "../src/embedded/index.ts";
import type { Comparison } from "./harness/comparison.ts";
import { KEY_SPACE, type Load, SERVERS } from "./harness/kv-cluster.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { ROOT } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import { EtcdCluster } from "./peers/etcd/etcd-cluster.ts";
import { etcdProgram } from "./peers/etcd/etcd-program.ts";
import { sendLoad } from "./sundial/send-load.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

/** etcd's first election comes after a random delay, so its median needs many rounds. */
const START_ROUNDS = 21;
const LOAD_ROUNDS = 5;
const REQUESTS = 100_000;
const CLIENTS = 200;
const START_TIMEOUT_MS = 30_000;

/** Compares `startCluster` with etcd for startup time, and with standalone servers for throughput. */
export const embedded: Part = {
  name: "embedded",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace } = context;
    await prepareSundial(workspace);
    const etcd = await etcdProgram(workspace);
    const version = /etcd Version: (\S+)/.exec(await runProgram(workspace, etcd, ["--version"]))?.[1];
    return {
      comparisons: [await compareStarts(context, etcd), ...(await compareThroughput(context))],
      measured: [`startCluster, kv_server and etcd ${version}: 3 servers each, default settings`],
      missing: [],
    };
  },
};

/** Uses the built package, and puts the data on the same disk as the other clusters' data. */
async function startEmbedded(workspace: Workspace): Promise<EmbeddedCluster> {
  const built: { startCluster: typeof startCluster } = await import(join(ROOT, "dist", "server", "index.js"));
  const previous = tmpdir();
  process.env["TMPDIR"] = workspace.subdirectory("embedded");
  try {
    return await built.startCluster({ size: SERVERS });
  } finally {
    process.env["TMPDIR"] = previous;
  }
}

async function compareStarts({ workspace, quick, progress }: PartContext, etcd: string): Promise<Comparison> {
  const sundial: number[] = [];
  const peer: number[] = [];
  for (let round = 1; round <= (quick ? 1 : START_ROUNDS); round++) {
    progress(`embedded: first write, round ${round}`);
    sundial.push(await embeddedFirstWriteMs(workspace));
    peer.push(await etcdFirstWriteMs(workspace, etcd));
  }
  const benchmark = "embedded: start to first write";
  return { benchmark, unit: "ms", sundial, peer, peerName: "etcd", target: { kind: "atMost", ratio: 1 } };
}

async function embeddedFirstWriteMs(workspace: Workspace): Promise<number> {
  const startMs = performance.now();
  await using cluster = await startEmbedded(workspace);
  await cluster.client().put("a", "b");
  return performance.now() - startMs;
}

/** Writes over HTTP, so that neither a client's startup nor gRPC's reconnection delay counts against etcd. */
async function etcdFirstWriteMs(workspace: Workspace, etcd: string): Promise<number> {
  const startMs = performance.now();
  const cluster = await EtcdCluster.launch(workspace, etcd, "");
  const body = JSON.stringify({ key: btoa("a"), value: btoa("b") });
  const writes = cluster.addresses.split(",").map((address) =>
    poll("etcd: the first write", START_TIMEOUT_MS, async () => {
      const signal = AbortSignal.timeout(START_TIMEOUT_MS);
      const response = await fetch(`http://${address}/v3/kv/put`, { method: "POST", body, signal });
      await response.text();
      return response.ok ? performance.now() - startMs : undefined;
    }),
  );
  return Math.min(...(await Promise.all(writes).finally(() => cluster.stop())));
}

async function compareThroughput(context: PartContext): Promise<Comparison[]> {
  const { workspace, quick, progress } = context;
  const embeddedRates: Rates[] = [];
  const standaloneRates: Rates[] = [];
  for (let round = 1; round <= (quick ? 1 : LOAD_ROUNDS); round++) {
    progress(`embedded: throughput, round ${round}`);
    const cluster = await startEmbedded(workspace);
    embeddedRates.push(await measureRates(context, cluster.addresses.join()).finally(() => cluster.close()));
    const standalone = await SundialCluster.start(workspace);
    standaloneRates.push(await measureRates(context, standalone.addresses).finally(() => standalone.stop()));
  }
  return (["put", "get"] as const).map((operation) => ({
    benchmark: `embedded: ${operation}, ${CLIENTS} clients`,
    unit: "ops/s",
    sundial: embeddedRates.map((rates) => rates[operation]),
    peer: standaloneRates.map((rates) => rates[operation]),
    peerName: "kv_server",
    target: { kind: "atLeast", ratio: 0.9 },
  }));
}

type Rates = Readonly<Record<Load["operation"], number>>;

async function measureRates({ workspace, quick }: PartContext, addresses: string): Promise<Rates> {
  const rateOf = async (operation: Load["operation"]): Promise<number> => {
    const total = quick ? KEY_SPACE : REQUESTS;
    const load: Load = { operation, clients: CLIENTS, connections: 10, total, target: "leader" };
    return (await sendLoad(workspace, [join(ROOT, "bin", "kv_client")], addresses, load)).opsPerSecond;
  };
  return { put: await rateOf("put"), get: await rateOf("get") };
}
