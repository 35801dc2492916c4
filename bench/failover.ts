import { AFTER_FAILOVER, measureAfterFailover } from "./harness/after-failover.ts";
import type { Comparison, Target } from "./harness/comparison.ts";
import { withoutStalls } from "./harness/disk-probe.ts";
import {
  type Acknowledgement,
  type Contestant,
  type EndSignal,
  type KvCluster,
  SERVERS,
} from "./harness/kv-cluster.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll, sleep } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import type { WorkFigures } from "./harness/work.ts";
import { compareWork, describeRepeats, type WorkResults } from "./harness/work-results.ts";
import { kvWork } from "./harness/work-servers.ts";
import { buildWorkers, ROOT } from "./harness/workers.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import type { EtcdCluster } from "./peers/etcd/etcd-cluster.ts";
import { prepareSundial } from "./sundial/sundial.ts";

const FAILOVERS = 20;
const QUICK_FAILOVERS = 2;
const RECOVERY_TIMEOUT_MS = 30_000;
/** Between one failover and the next. */
const CALM_MS = 500;
const LATENCY_ROUNDS = 3;
/** The warm-up applies to each of the two followers' clients. */
const LATENCY_TIMES = { warmUpMs: 8_000, measureMs: 3_000 };
const QUICK_LATENCY_TIMES = { warmUpMs: 50, measureMs: 200 };

interface Sides {
  readonly sundial: Contestant;
  /** Undefined if it is not installed. */
  readonly etcd: Contestant<EtcdCluster> | undefined;
}

interface Ending {
  readonly signal: EndSignal;
  readonly name: string;
  readonly target?: Target;
}

const KILL: Ending = { signal: "SIGKILL", name: "kill -9 of the leader" };
const TERMINATION: Ending = {
  signal: "SIGTERM",
  name: "SIGTERM to the leader",
  target: { kind: "within", value: 100 },
};

/** @param measured  receives what else the figures depend on */
type Measurement = (context: PartContext, sides: Sides, measured: string[]) => Promise<Comparison[]>;

/** The measurements, by their names for `--only`. */
const MEASUREMENTS: Readonly<Record<string, Measurement>> = {
  sigkill: (context, sides) => compareOutages(context, sides, KILL),
  sigterm: (context, sides) => compareOutages(context, sides, TERMINATION),
  "new-leader": compareNewLeaders,
};

/** What clients notice when the leader ends, with default time-outs. */
export const failover: Part = {
  name: "failover",
  run: async (context: PartContext): Promise<PartReport> => {
    const known = Object.keys(MEASUREMENTS);
    const { workspace, only = known } = context;
    const unknown = only.find((name) => !known.includes(name));
    if (unknown !== undefined)
      throw new Error(`unknown measurement "${unknown}"; choose from ${known.join(", ")}`);
    const sundial = await prepareSundial(workspace);
    const etcd = await prepareEtcd(workspace);
    const sides = { sundial, etcd: typeof etcd === "string" ? undefined : etcd };
    const comparisons: Comparison[] = [];
    const measured: string[] = [];
    for (const name of only) comparisons.push(...(await MEASUREMENTS[name]!(context, sides, measured)));
    return {
      comparisons,
      measured,
      missing: typeof etcd === "string" ? [etcd] : [],
    };
  },
};

/**
 * Compares how long nothing can be written when the leader ends.
 *
 * A new write goes to each server every 5 ms, and waits for no other. The time is that from the signal to the next
 * acknowledgement of a write that was sent after it, or between two such acknowledgements if that is longer: a
 * leader that was sent SIGTERM still answers for a moment, and only then comes the gap.
 */
async function compareOutages(
  { quick, progress }: PartContext,
  { sundial, etcd }: Sides,
  { signal, name, target }: Ending,
): Promise<Comparison[]> {
  const count = quick ? QUICK_FAILOVERS : FAILOVERS;
  progress(`failover, ${name}: Sundial`);
  const ours = await outagesMs(sundial, signal, count);
  let theirs: number[] = [];
  if (etcd !== undefined) {
    progress(`failover, ${name}: etcd`);
    theirs = await outagesMs(etcd, signal, count);
  }
  const row = (statistic: string, pick: (times: number[]) => number[]): Comparison => ({
    benchmark: `no writes after ${name}: ${statistic} of ${count}`,
    unit: "ms",
    peerName: etcd?.name ?? "etcd",
    sundial: pick(ours),
    peer: theirs.length > 0 ? pick(theirs) : [],
  });
  const medians = row("median", (times) => times);
  const worsts = row("worst", (times) => [Math.max(...times)]);
  return [{ ...medians, target }, worsts];
}

/** Compares the latency in the first seconds of a leader that has not led before. Each round has a new cluster. */
async function compareNewLeaders(
  context: PartContext,
  { sundial, etcd }: Sides,
  measured: string[],
): Promise<Comparison[]> {
  const { workspace, quick, progress, rounds = quick ? 1 : LATENCY_ROUNDS } = context;
  const times = quick ? QUICK_LATENCY_TIMES : LATENCY_TIMES;
  await buildWorkers(workspace);
  const sideOf = <Cluster extends KvCluster>(
    { name, start }: Contestant<Cluster>,
    clientOf: (cluster: Cluster, address: string) => readonly string[],
  ): WorkResults & { runRound(): Promise<void> } => {
    const figures: WorkFigures[] = [];
    const measure = async (): Promise<WorkFigures> => {
      const cluster = await start();
      const round = await measureAfterFailover(workspace, cluster, (at) => clientOf(cluster, at), times);
      await cluster.stop();
      await runProgram(workspace, "sync", []);
      return round;
    };
    return {
      name,
      figures: new Map([[AFTER_FAILOVER, figures]]),
      async runRound() {
        progress(`failover, new leader, round ${figures.length + 1}: ${name}`);
        figures.push(await withoutStalls(measure));
      },
    };
  };
  const ours = sideOf(sundial, (_, address) => kvWork(ROOT, address));
  const theirs = etcd && sideOf(etcd, (cluster, address) => cluster.worker(address));
  for (let round = 1; round <= rounds; round++)
    for (const side of round % 2 === 1 ? [ours, theirs] : [theirs, ours]) await side?.runRound();
  measured.push(...describeRepeats(theirs === undefined ? [ours] : [ours, theirs]));
  return compareWork(ours, theirs, AFTER_FAILOVER, undefined);
}

/** Ends the leader so often, and returns how long nothing could be written each time; see {@link compareOutages}. */
export async function outagesMs(contestant: Contestant, signal: EndSignal, count: number): Promise<number[]> {
  const cluster = await contestant.start();
  let acknowledgements: Acknowledgement[] = [];
  const stopProbe = await cluster.probe((acknowledgement) => acknowledgements.push(acknowledgement));
  const times: number[] = [];
  for (let i = 0; i < count; i++) {
    const leader = await cluster.leader();
    await writtenByAll(() => acknowledgements, Date.now(), allServers());
    await sleep(CALM_MS);
    acknowledgements = [];
    times.push(await outageMs(cluster, leader, signal, () => acknowledgements));
    cluster.restart(leader);
  }
  stopProbe();
  await cluster.stop();
  return times;
}

/** Ends the leader, and returns the longest time without an acknowledged write until the others write without it. */
async function outageMs(
  cluster: KvCluster,
  leader: number,
  signal: EndSignal,
  acknowledgements: () => readonly Acknowledgement[],
): Promise<number> {
  const signalMs = Date.now();
  await cluster.end(leader, signal);
  const others = allServers().filter((server) => server !== leader);
  await writtenByAll(acknowledgements, Date.now(), others);
  const timesMs = acknowledgements()
    .filter(({ sentMs }) => sentMs > signalMs)
    .map(({ acknowledgedMs }) => acknowledgedMs)
    .sort((a, b) => a - b);
  const gapsMs = timesMs.map((timeMs, i) => timeMs - (timesMs[i - 1] ?? signalMs));
  return Math.round(Math.max(...gapsMs));
}

/** Waits until each of the servers has acknowledged a write that was sent after a moment. */
function writtenByAll(
  acknowledgements: () => readonly Acknowledgement[],
  sinceMs: number,
  servers: readonly number[],
): Promise<true> {
  const what = `acknowledged writes by the servers ${servers.join(" and ")}`;
  return poll(what, RECOVERY_TIMEOUT_MS, () => {
    const recent = new Set(
      acknowledgements()
        .filter(({ sentMs }) => sentMs > sinceMs)
        .map(({ server }) => server),
    );
    return servers.every((server) => recent.has(server)) ? true : undefined;
  });
}

function allServers(): number[] {
  return Array.from({ length: SERVERS }, (_, server) => server);
}
