/** Connects the parts of a soak test: the cluster, the clients, the operator and the measurements. */
import { setTimeout as sleep } from "node:timers/promises";
import { type KvClient, KvRefusedError, certificates as tlsTransport } from "../../../src/kv/index.ts";
import { DiskCgroup } from "../../support/disk-cgroup.ts";
import { freePorts } from "../../support/free-ports.ts";
import { MemoryCgroup } from "../../support/memory-cgroup.ts";
import { type RealCluster, type Seat, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { BASELINE } from "../../system/released/release.ts";
import { Bursts } from "./bursts.ts";
import { Certificates } from "./certificates.ts";
import { ColdData } from "./cold-data.ts";
import { ExpiringKeys } from "./expiring-keys.ts";
import { driverCommands, Jobs } from "./jobs.ts";
import { requireLeadershipMoves } from "./leadership.ts";
import { Load } from "./load.ts";
import { Operator } from "./operator.ts";
import type { Resources } from "./resources.ts";
import { Waits } from "./waits.ts";
import { WorkQueue } from "./work-queue.ts";

const SAMPLE_MS = 1_000;
const SERVERS = 3;
const MIB = 2 ** 20;
const MEMORY_BYTES = 512 * MIB;
const PREFIXES =
  "load cold/ expiring/ queue/ burst/ probe before-backup held/ counted/ watched/ fenced/".split(" ");

interface Size {
  readonly historyBytes: number;
  readonly coldBytes: number;
  readonly burstPuts: number;
  /** The time that the servers and the jobs may need to start on a busy machine. The certificates are created before that. */
  readonly startMs: number;
}

/** The load writes this much history in about a minute. */
const SMALL: Size = { historyBytes: 16 * MIB, coldBytes: 0, burstPuts: 1_000, startMs: 90_000 };
/** The default history, and more values than fit into the memory. */
const IN_SERVICE: Size = {
  historyBytes: 1_024 * MIB,
  coldBytes: 1.5 * MEMORY_BYTES,
  burstPuts: 15_000,
  startMs: 480_000,
};

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  /** Whether the servers have limits on memory and disk, a large store, and the latest release at first. */
  readonly isInService: boolean;
  /** Receives the measurements. The caller judges them, because they are of interest after a failure too. */
  readonly resources: Resources;
  readonly onProgress: (text: string) => void;
}

/** Runs the test, and returns what it has done, as lines of text. Rejects at the first violation. */
export async function soak(options: SoakOptions): Promise<string[]> {
  const { isInService, seed } = options;
  const size = isInService ? IN_SERVICE : SMALL;
  const commands = await driverCommands();
  const certificates = await Certificates.create(size.startMs + (options.minutes * 60_000) / 2);
  const flags = [`--certs=${certificates.server}`];
  let work: string[] = [];
  const seats = (await freePorts(SERVERS)).map((port) => seatAt(port, isInService));
  await withServers({ seats, flags, nodeFlags: options.resources.serverNodeFlags }, async (cluster) => {
    for (const server of cluster.servers) {
      if (isInService) server.executable = await BASELINE.program("kv_server");
      server.certs = certificates.client;
      server.start();
    }
    await cluster.leader();
    await grantPermissions(cluster, certificates);
    const connect = (): KvClient => cluster.client({ transport: tlsTransport(certificates.client) });
    const kv = connect();
    if (!isInService) await kv.changeSettings({ historyBytes: size.historyBytes });
    const cold = new ColdData(kv, seededRandom(seed + 2), size.coldBytes);
    await cold.fill();
    const bursts = new Bursts(connect(), seededRandom(seed + 3), size.burstPuts);
    await bursts.fill(size.historyBytes);
    const expiring = new ExpiringKeys(kv);
    await expiring.fill();
    // A client stays with a server that works. The load therefore starts on the first server, which stays up. The jobs get
    // only the other addresses, so that they fail over for the whole run.
    const jobs = new Jobs(commands, cluster.addresses.slice(1), certificates.client, kv);
    process.once("exit", () => jobs.stop());
    await jobs.start();
    const waits = new Waits(connect(), cluster, options.onProgress);
    const steady = cluster.servers[0]!;
    work = await exercise(
      { cluster, seats, steady, kv, certificates, cold, bursts, expiring, jobs, waits },
      options,
    );
  });
  return work;
}

function seatAt(port: number, isLimited: boolean): Seat {
  const dataDir = scratchDirectory();
  if (!isLimited) return { port, dataDir, flags: [] };
  const disk = new DiskCgroup();
  disk.limit("read", dataDir);
  disk.limit("write", dataDir);
  return { port, dataDir, flags: [], wrapper: new MemoryCgroup(MEMORY_BYTES).wrap(disk.wrap([])) };
}

async function grantPermissions(cluster: RealCluster, { client }: Certificates): Promise<void> {
  const grants = PREFIXES.flatMap((prefix) => ["user:soak", "read,write", prefix]);
  const { code, stderr } = await cluster.kvClient(
    `--certs=${client}`,
    "access",
    "grant",
    "user:soak",
    "admin",
    ...grants,
  );
  if (code !== 0) throw new Error(`the permissions were not granted: ${stderr}`);
}

interface Setting {
  readonly cluster: RealCluster;
  readonly seats: readonly Seat[];
  readonly steady: RealServer;
  readonly kv: KvClient;
  readonly certificates: Certificates;
  readonly cold: ColdData;
  readonly bursts: Bursts;
  readonly expiring: ExpiringKeys;
  readonly jobs: Jobs;
  readonly waits: Waits;
}

async function exercise(setting: Setting, options: SoakOptions): Promise<string[]> {
  const { steady, kv, cold, bursts, expiring, jobs, waits } = setting;
  const { minutes, seed, isInService, resources, onProgress } = options;
  const load = new Load(kv, seededRandom(seed + 1));
  const queue = new WorkQueue(kv);
  const operator = new Operator({
    ...setting,
    random: seededRandom(seed),
    onProgress: (step) => onProgress(`${step}; ${resources.latestServerMemory}`),
  });
  let isOver = false;
  const measure = async (): Promise<void> => {
    addGauges(resources, setting);
    while (!isOver) {
      resources.sample();
      await sleep(SAMPLE_MS);
    }
  };
  const operate = async (): Promise<void> => {
    const endMs = Date.now() + minutes * 60_000;
    if (isInService) await operator.upgrade();
    const run = operator.run(endMs).then(() => {
      isOver = true;
    });
    await Promise.all([run, measure()]);
  };
  const clients = [load, queue, cold, bursts, expiring, jobs, waits];
  await Promise.all([operate(), ...clients.map((client) => client.run(() => isOver))]);
  await jobs.electEach();
  await operator.checkStatus();
  await requireCompaction(kv);
  if (waits.unexplained.length > 0)
    throw new Error(`no server names a cause for these waits: ${waits.unexplained.join("; ")}`);
  const moves = requireLeadershipMoves(steady.stderr);
  const rounds = jobs.programs.map(({ name, rounds }) => `${name} ${rounds}`);
  const steps = [...operator.done].map(([step, count]) => `${step} ${count}`).sort();
  const longWaits = [...waits.long].map(
    ([cause, durations]) =>
      `${durations.length} for ${cause}, up to ${Math.round(Math.max(...durations))} ms`,
  );
  return [
    `writes, each read back and watched: ${load.writes}`,
    `jobs of the queue: ${queue.taken}; bursts of puts: ${bursts.count}`,
    `values verified in a store that exceeds memory: ${cold.verifiedValues}`,
    `keys with a TTL: at least ${expiring.fewest} at any time, ${expiring.replaced} expired and replaced`,
    `moves of the leadership: ${moves.to} to server ${steady.id}, which kept running, and ${moves.from} from it`,
    `rounds of the jobs: ${rounds.join(", ")}`,
    `operations: ${steps.join(", ")}`,
    `waits above a second: ${longWaits.join("; ") || "none"}`,
  ];
}

function addGauges(resources: Resources, { seats, steady, jobs, waits }: Setting): void {
  resources.addServer(`server ${steady.id}`, steady.pid);
  for (const [at, { dataDir }] of seats.entries()) resources.addDirectory(`machine ${at + 1}`, dataDir);
  resources.addLatency("a put", () => waits.medianMs);
  resources.addClient("load", process.pid);
  for (const { name, driver } of jobs.programs) resources.addClient(`${name} jobs`, driver.pid);
}

async function requireCompaction(kv: KvClient): Promise<void> {
  try {
    await kv.count({ prefix: "load/", revision: 1 });
  } catch (error) {
    if (error instanceof KvRefusedError && error.code === "COMPACTED") return;
    throw error;
  }
  throw new Error("the history was never compacted");
}
