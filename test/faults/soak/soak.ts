/** Connects the parts of a soak test: the cluster, the load, the expiring keys, the jobs, the operator and the measurements. */
import { setTimeout as sleep } from "node:timers/promises";
import { type KvClient, KvRefusedError, certificates as tlsTransport } from "../../../src/kv/index.ts";
import { freePorts } from "../../support/free-ports.ts";
import { MemoryCgroup } from "../../support/memory-cgroup.ts";
import { type RealCluster, type Seat, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { Certificates } from "./certificates.ts";
import { ColdData } from "./cold-data.ts";
import { ExpiringKeys } from "./expiring-keys.ts";
import { driverCommands, Jobs } from "./jobs.ts";
import { requireLeadershipMoves } from "./leadership.ts";
import { Load } from "./load.ts";
import { Operator } from "./operator.ts";
import type { Resources } from "./resources.ts";

/** The load writes this much history in about a minute. */
const HISTORY_BYTES = 16 << 20;
/** The time that the servers and the jobs may need to start on a busy machine. The certificates are created before that. */
const START_MS = 90_000;
const FILLING_VALUE_BYTES = 512 << 10;
const SAMPLE_MS = 1_000;
const SERVERS = 3;
const MIB = 2 ** 20;
/** Under a memory limit, the values are this many times as large as the limit. */
const DATA_TO_MEMORY = 1.5;

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  /** The enforced memory limit of each server, or undefined for a small store without a limit. */
  readonly memoryMib: number | undefined;
  /** Receives the measurements. The caller judges them, because they are of interest after a failure too. */
  readonly resources: Resources;
  readonly onProgress: (text: string) => void;
}

/** Runs the test, and returns what it has done, as lines of text. Rejects at the first violation. */
export async function soak(options: SoakOptions): Promise<string[]> {
  const commands = await driverCommands();
  const certificates = await Certificates.create(START_MS + (options.minutes * 60_000) / 2);
  const flags = [`--certs=${certificates.server}`];
  let work: string[] = [];
  const { memoryMib, seed } = options;
  const seats = await seatsWithin(memoryMib);
  await withServers({ seats, flags, nodeFlags: options.resources.serverNodeFlags }, async (cluster) => {
    for (const server of cluster.servers) {
      server.certs = certificates.client;
      server.start();
    }
    await cluster.leader();
    const kv = cluster.client({ transport: tlsTransport(certificates.client) });
    await kv.changeSettings({ historyBytes: HISTORY_BYTES });
    const cold = new ColdData(kv, seededRandom(seed + 2), (memoryMib ?? 0) * MIB * DATA_TO_MEMORY);
    await cold.fill();
    await fillHistory(kv);
    const expiring = new ExpiringKeys(kv);
    await expiring.fill();
    // A client stays with a server that works. The load therefore starts on the first server, which stays up. The jobs get
    // only the other addresses, so that they fail over for the whole run.
    const jobs = new Jobs(commands, cluster.addresses.slice(1), certificates.client, kv);
    process.once("exit", () => jobs.stop());
    await jobs.start();
    work = await exercise(
      { cluster, steady: cluster.servers[0]!, kv, certificates, cold, expiring, jobs },
      options,
    );
  });
  return work;
}

async function seatsWithin(memoryMib: number | undefined): Promise<Seat[]> {
  return (await freePorts(SERVERS)).map((port) => ({
    port,
    dataDir: scratchDirectory(),
    flags: [],
    wrapper: memoryMib === undefined ? [] : new MemoryCgroup(memoryMib * MIB).wrap([]),
  }));
}

interface Setting {
  readonly cluster: RealCluster;
  readonly steady: RealServer;
  readonly kv: KvClient;
  readonly certificates: Certificates;
  readonly cold: ColdData;
  readonly expiring: ExpiringKeys;
  readonly jobs: Jobs;
}

async function exercise(setting: Setting, options: SoakOptions): Promise<string[]> {
  const { steady, kv, cold, expiring, jobs } = setting;
  const { minutes, seed, resources, onProgress } = options;
  addGauges(resources, setting);
  const load = new Load(kv, seededRandom(seed + 1));
  const operator = new Operator({
    ...setting,
    random: seededRandom(seed),
    onProgress: (step) => onProgress(`${step}; ${resources.latestServerMemory}`),
  });
  let isOver = false;
  const operate = async (): Promise<void> => {
    await operator.run(Date.now() + minutes * 60_000);
    isOver = true;
  };
  const measure = async (): Promise<void> => {
    while (!isOver) {
      resources.sample();
      await sleep(SAMPLE_MS);
    }
  };
  await Promise.all([
    operate(),
    measure(),
    ...[load, cold, expiring, jobs].map((part) => part.run(() => isOver)),
  ]);
  await jobs.electEach();
  await operator.checkStatus();
  await requireCompaction(kv);
  const moves = requireLeadershipMoves(steady.stderr);
  const rounds = jobs.programs.map(({ name, rounds }) => `${name} ${rounds}`);
  const steps = [...operator.done].map(([step, count]) => `${step} ${count}`).sort();
  return [
    `writes, each read back and watched: ${load.writes}`,
    `values verified in a store that exceeds memory: ${cold.verifiedValues}`,
    `keys with a TTL: at least ${expiring.fewest} at any time, ${expiring.replaced} expired and replaced`,
    `moves of the leadership: ${moves.to} to server ${steady.id}, which was never restarted, and ${moves.from} from it`,
    `rounds of the jobs: ${rounds.join(", ")}`,
    `operations: ${steps.join(", ")}`,
  ];
}

function addGauges(resources: Resources, { cluster, steady, jobs }: Setting): void {
  resources.addServer(`server ${steady.id}`, steady.pid);
  for (const { id, dataDir } of cluster.servers) resources.addDirectory(`server ${id}`, dataDir);
  resources.addClient("load", process.pid);
  for (const { name, driver } of jobs.programs) resources.addClient(`${name} jobs`, driver.pid);
}

/** Brings the history, the log and its cache to their limits. On a busy machine, the load would need most of a short run for that. */
async function fillHistory(kv: KvClient): Promise<void> {
  const value = Buffer.alloc(FILLING_VALUE_BYTES);
  for (let bytes = 0; bytes < 2 * HISTORY_BYTES; bytes += value.length) await kv.put("filling", value);
}

async function requireCompaction(kv: KvClient): Promise<void> {
  try {
    await kv.count({ revision: 1 });
  } catch (error) {
    if (error instanceof KvRefusedError && error.code === "COMPACTED") return;
    throw error;
  }
  throw new Error("the history was never compacted");
}
