import { join } from "node:path";
import type { Comparison } from "./harness/comparison.ts";
import { freePorts } from "./harness/free-port.ts";
import type { KvCluster } from "./harness/kv-cluster.ts";
import { peakMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { runWork, type Work, type WorkFigures } from "./harness/work.ts";
import { buildWorkers, ROOT, workerArgs } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import type { EtcdCluster } from "./peers/etcd/etcd-cluster.ts";
import { prepareSundial } from "./sundial/sundial.ts";

type Data = Pick<Work, "keys" | "valueBytes">;

/** A kind of work, and the ratios to etcd that Sundial and the gateway have to reach; without one it is not run. */
interface Goal {
  readonly name: string;
  readonly work: Omit<Work, "prefix" | "warmUpMs" | "measureMs">;
  readonly sundial: number;
  readonly gateway?: number;
}

const SMALL: Data = { keys: 10_000, valueBytes: 256 };
const SHORT: Data = { keys: 10_000, valueBytes: 100 };
const LARGE: Data = { keys: 500, valueBytes: 65_536 };

function goal(name: string, work: Goal["work"], sundial: number, gateway?: number): Goal {
  return { name: `${name}, ${work.clients} at a time`, work, sundial, ...(gateway && { gateway }) };
}

const FRESH = goal("put", { kind: "put", clients: 64, ...SMALL }, 4.5, 0.6);
const AGED = goal("put, history at its budget", { ...FRESH.work, historyPuts: 100_000 }, 4.5);
const AGED_TO_FRESH = 0.85;

const GOALS: readonly Goal[] = [
  goal("put", { kind: "put", clients: 1000, ...SMALL }, 5.4),
  goal("put", { kind: "put", clients: 1, ...SMALL }, 1.3, 0.6),
  goal("get", { kind: "get", clients: 64, ...SMALL }, 4.4, 1),
  goal("get", { kind: "get", clients: 1, ...SMALL }, 1.8, 0.5),
  goal("range of 1,000 pairs", { kind: "range", clients: 4, ...SHORT }, 1.5, 0.5),
  goal("check and three puts", { kind: "txn", clients: 64, ...SMALL }, 3, 0.5),
  goal("put to 200 watchers", { kind: "watch", clients: 8, watchers: 200, ...SMALL }, 2.5, 1),
  goal("lock and unlock", { kind: "lock", clients: 8, ...SMALL }, 3.4, 1),
  FRESH,
  AGED,
  goal("get of 64 KiB", { kind: "get", clients: 8, ...LARGE }, 2),
  goal("put of 64 KiB", { kind: "put", clients: 8, ...LARGE }, 2),
  goal("load 100 new keys", { kind: "load", clients: 8, ...SHORT }, 2, 0.7),
];

const ROUNDS = 3;
const TIMES = { warmUpMs: 1_000, measureMs: 2_500 };
const QUICK_TIMES = { warmUpMs: 50, measureMs: 200 };
const QUICK_HISTORY_PUTS = 2_000;
const START_TIMEOUT_MS = 30_000;
const MIB = 2 ** 20;

/** Servers with empty data, and the client that calls them. */
interface Target {
  readonly client: readonly string[];
  readonly pids: readonly number[];
  readonly stop: () => Promise<void>;
}

interface Side {
  readonly name: string;
  readonly goals: readonly Goal[];
  readonly start: () => Promise<Target>;
  readonly figures: Map<Goal, WorkFigures[]>;
  /** Of the process that held the most, in each round. */
  readonly peakMib: number[];
}

/** Many kinds of work, each by one client process with one connection: Sundial, etcd, and the gateway before etcd. */
export const work: Part = {
  name: "work",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick } = context;
    const sundial = await prepareSundial(workspace);
    await buildWorkers(workspace);
    const etcd = await prepareEtcd(workspace);
    if (typeof etcd === "string") return { comparisons: [], measured: [], missing: [etcd] };
    const [ours, theirs, gateway] = [
      sideOf("Sundial", GOALS, async () => leaderOf(await sundial.start(), kvWork)),
      sideOf(etcd.name, GOALS, async () => {
        const servers = await etcd.start();
        return leaderOf(servers, (address) => servers.worker(address));
      }),
      sideOf(
        "gateway",
        GOALS.filter((one) => one.gateway !== undefined),
        async () => gatewayTo(workspace, await etcd.start()),
      ),
    ] as const;
    for (let round = 1; round <= (quick ? 1 : ROUNDS); round++)
      for (const side of [ours, theirs, gateway]) {
        context.progress(`work, round ${round}: ${side.name}`);
        await runRound(context, side);
      }
    return {
      comparisons: compare(ours, theirs, gateway),
      measured: ["3 kv_servers, or one gateway before etcd, driven by KvClient", etcd.measured],
      missing: [],
    };
  },
};

function sideOf(name: string, goals: readonly Goal[], start: Side["start"]): Side {
  return { name, goals, start, figures: new Map(goals.map((one) => [one, []])), peakMib: [] };
}

function kvWork(address: string): string[] {
  return [process.execPath, ...workerArgs("kv-work", [address])];
}

async function leaderOf(servers: KvCluster, client: (address: string) => string[]): Promise<Target> {
  const address = servers.addresses.split(",")[await servers.leader()]!;
  return { client: client(address), pids: servers.pids, stop: () => servers.stop() };
}

async function gatewayTo(workspace: Workspace, etcd: EtcdCluster): Promise<Target> {
  const [port] = await freePorts(1);
  const flags = ["--engine=etcd", `--etcd=${etcd.addresses}`, `--port=${port}`];
  const running = workspace.start("gateway", process.execPath, [join(ROOT, "bin", "kv_server"), ...flags]);
  await poll(
    "the gateway",
    START_TIMEOUT_MS,
    async () => running.output().includes("listening") || undefined,
  );
  return {
    client: kvWork(`127.0.0.1:${port}`),
    pids: [running.pid, ...etcd.pids],
    stop: () => running.stop("SIGKILL").then(() => etcd.stop()),
  };
}

async function runRound({ workspace, quick }: PartContext, side: Side): Promise<void> {
  const times = quick ? QUICK_TIMES : TIMES;
  let peakBytes = 0;
  // These two have a cluster of their own, so that neither pays for what the others wrote.
  const pair = side.goals.filter((one) => one === FRESH || one === AGED);
  for (const goals of [side.goals.filter((one) => !pair.includes(one)), pair]) {
    const { client, pids, stop } = await side.start();
    const run = (one: Goal, changes: Partial<Work> = {}): Promise<WorkFigures> =>
      runWork(
        workspace,
        client,
        { prefix: `${GOALS.indexOf(one)}/`, ...one.work, ...times, ...changes },
        pids,
      );
    await run(FRESH, { prefix: "warm-up/" });
    // All first, so that what is read has left the servers' memory by then.
    for (const one of goals)
      if (one.work.kind === "get" || one.work.kind === "range") await run(one, { kind: "fill", clients: 64 });
    for (const one of goals)
      side.figures
        .get(one)!
        .push(await run(one, quick && one === AGED ? { historyPuts: QUICK_HISTORY_PUTS } : {}));
    peakBytes = Math.max(peakBytes, ...pids.map(peakMemoryBytes));
    await stop();
    // What these servers still have to write or discard must not be the next ones' load.
    await runProgram(workspace, "sync", []);
  }
  side.peakMib.push(peakBytes / MIB);
}

/** @throws Error when two sides did not do the same */
function compare(ours: Side, etcd: Side, gateway: Side): Comparison[] {
  const of = (side: Side, one: Goal, figure: keyof WorkFigures): number[] =>
    side.figures.get(one)!.map((figures) => figures[figure]);
  const lines = (side: Side, one: Goal, name: string, ratio: number): Comparison[] => {
    const bytes = new Set([...of(side, one, "bytesEach"), ...of(etcd, one, "bytesEach")]);
    if (bytes.size > 1)
      throw new Error(`${name}: the bytes of an operation differ: ${[...bytes].join(", ")}`);
    const line = (benchmark: string, unit: string, figure: keyof WorkFigures): Comparison => ({
      benchmark,
      unit,
      peerName: etcd.name,
      sundial: of(side, one, figure),
      peer: of(etcd, one, figure),
    });
    return [
      { ...line(name, "1/s", "rate"), target: { kind: "atLeast", ratio } },
      line("  processor time of the servers", "µs", "serversUs"),
      line("  processor time of the client", "µs", "clientUs"),
    ];
  };
  return [
    ...ours.goals.flatMap((one) => lines(ours, one, one.name, one.sundial)),
    {
      benchmark: AGED.name,
      unit: "1/s",
      peerName: "below it",
      sundial: of(ours, AGED, "rate"),
      peer: of(ours, FRESH, "rate"),
      target: { kind: "atLeast", ratio: AGED_TO_FRESH },
    },
    {
      benchmark: "peak memory of a server",
      unit: "MiB",
      peerName: etcd.name,
      sundial: ours.peakMib,
      peer: etcd.peakMib,
    },
    ...gateway.goals.flatMap((one) => lines(gateway, one, `gateway: ${one.name}`, one.gateway!)),
  ];
}
