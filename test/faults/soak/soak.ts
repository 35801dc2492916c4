/** Connects the parts of a soak test: the cluster, the load, the jobs, the operator and the measurements. */
import { setTimeout as sleep } from "node:timers/promises";
import { type KvClient, KvRefusedError, certificates as tlsTransport } from "../../../src/kv/index.ts";
import { type RealCluster, withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { Certificates } from "./certificates.ts";
import { driverCommands, Jobs } from "./jobs.ts";
import { Load } from "./load.ts";
import { Operator } from "./operator.ts";
import { MEASURED_NODE_FLAGS, Resources } from "./resources.ts";

/** The load writes this much history in about a minute. */
const HISTORY_BYTES = 16 << 20;
/** The time that the servers and the jobs may need to start on a busy machine. The certificates are created before that. */
const START_MS = 60_000;
const FILLING_VALUE_BYTES = 512 << 10;
const SAMPLE_MS = 1_000;

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  readonly onProgress: (text: string) => void;
}

export interface SoakReport {
  readonly table: string;
  /** The resources that have not levelled off. */
  readonly growing: readonly string[];
  /** What the run did, as lines of text. */
  readonly work: readonly string[];
}

/** Runs the test. It rejects at the first violation, except that the report says whether resources level off. */
export async function soak(options: SoakOptions): Promise<SoakReport> {
  const commands = await driverCommands();
  const certificates = await Certificates.create(START_MS + (options.minutes * 60_000) / 2);
  const flags = [`--certs=${certificates.server}`];
  let report: SoakReport | undefined;
  await withServers({ flags, nodeFlags: MEASURED_NODE_FLAGS }, async (cluster) => {
    for (const server of cluster.servers) {
      server.certs = certificates.client;
      server.start();
    }
    await cluster.leader();
    const kv = cluster.client({ transport: tlsTransport(certificates.client) });
    await kv.changeSettings({ historyBytes: HISTORY_BYTES });
    await fillHistory(kv);
    // A client stays with a server that works. The load therefore starts on the first server, which stays up. The jobs get
    // only the other addresses, so that they fail over for the whole run.
    const jobs = new Jobs(commands, cluster.addresses.slice(1), certificates.client, kv);
    process.once("exit", () => jobs.stop());
    await jobs.start();
    report = await exercise({ cluster, steady: cluster.servers[0]!, kv, certificates, jobs }, options);
  });
  return report!;
}

interface Setting {
  readonly cluster: RealCluster;
  readonly steady: RealServer;
  readonly kv: KvClient;
  readonly certificates: Certificates;
  readonly jobs: Jobs;
}

async function exercise(setting: Setting, { minutes, seed, onProgress }: SoakOptions): Promise<SoakReport> {
  const { kv, jobs } = setting;
  const resources = resourcesOf(setting);
  const load = new Load(kv, seededRandom(seed + 1));
  const operator = new Operator({ ...setting, random: seededRandom(seed), onProgress });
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
  await Promise.all([operate(), measure(), load.run(() => isOver), jobs.run(() => isOver)]);
  await jobs.electEach();
  await operator.checkStatus();
  await requireCompaction(kv);
  const rounds = jobs.programs.map(({ name, rounds }) => `${name} ${rounds}`);
  const steps = [...operator.done].map(([step, count]) => `${step} ${count}`).sort();
  const work = [
    `writes, each read back and watched: ${load.writes}`,
    `rounds of the jobs: ${rounds.join(", ")}`,
    `operations: ${steps.join(", ")}`,
  ];
  return { ...resources.judge(), work };
}

function resourcesOf({ cluster, steady, jobs }: Setting): Resources {
  const resources = new Resources();
  resources.addProcess(`server ${steady.id}`, steady.pid);
  for (const { id, dataDir } of cluster.servers) resources.addDirectory(`server ${id}`, dataDir);
  resources.addProcess("load", process.pid);
  for (const { name, driver } of jobs.programs) resources.addProcess(`${name} jobs`, driver.pid);
  return resources;
}

/** Brings the history, the log and its cache to their limits. On a busy machine, the load would need most of a short run for that. */
async function fillHistory(kv: KvClient): Promise<void> {
  const value = Buffer.alloc(FILLING_VALUE_BYTES);
  for (let bytes = 0; bytes < 2 * HISTORY_BYTES; bytes += value.length) await kv.put("filling", value);
}

/** Checks that the history at the start of the run has been compacted. */
async function requireCompaction(kv: KvClient): Promise<void> {
  try {
    await kv.count({ revision: 1 });
  } catch (error) {
    if (error instanceof KvRefusedError && error.code === "COMPACTED") return;
    throw error;
  }
  throw new Error("the history was never compacted");
}
