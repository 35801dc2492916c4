import { readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Comparison } from "./harness/comparison.ts";
import { SERVERS } from "./harness/kv-cluster.ts";
import { ownMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll } from "./harness/poll.ts";
import { runProgram } from "./harness/run-program.ts";
import { runWork, type Work } from "./harness/work.ts";
import { buildWorkers } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { measureGrowth } from "./size/growth.ts";
import { etcdSubject, type Subject, sundialSubject } from "./size/subjects.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const KEY_COUNTS = [200_000, 2_000_000];
const QUICK_KEY_COUNTS = [20_000];
const DEFAULT_ROUNDS = 3;
/** With the eight digits that follow, a key has 40 bytes. */
const PREFIX = "scale/".padEnd(32, "k");
const VALUE_BYTES = 100;
const RESTART_TIMEOUT_MS = 300_000;
const MIB = 2 ** 20;
/** The unit of `Stats.blocks`. */
const BLOCK_BYTES = 512;

const ROWS = {
  loadedMemory: { name: "memory after the load", unit: "MiB" },
  restartedMemory: { name: "memory after a restart", unit: "MiB" },
  disk: { name: "disk space", unit: "MiB" },
  restart: { name: "restart time", unit: "s" },
  backup: { name: "backup time", unit: "s" },
  backupSize: { name: "backup size", unit: "MiB" },
} as const;
type Row = keyof typeof ROWS;

/** The memory, disk space, restart time and backup time of large stores, beside etcd. */
export const scale: Part = {
  name: "scale",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick } = context;
    await prepareSundial(workspace);
    await buildWorkers(workspace);
    if (context.only?.includes("growth"))
      return { comparisons: await measureGrowth(context), measured: [], missing: [] };
    const etcd = await prepareEtcd(workspace);
    const hasEtcd = typeof etcd !== "string";
    const comparisons: Comparison[] = [];
    for (const keys of quick ? QUICK_KEY_COUNTS : KEY_COUNTS) {
      const subjects = [sundialSubject(workspace, await SundialCluster.start(workspace))];
      if (hasEtcd) subjects.push(etcdSubject(await etcd.start()));
      const [sundial, peer] = await measure(context, subjects, keys);
      for (const row of Object.keys(ROWS) as Row[])
        comparisons.push({
          benchmark: `${keys.toLocaleString("en-US")} keys: ${ROWS[row].name}`,
          unit: ROWS[row].unit,
          sundial: sundial!.figures[row],
          peer: peer?.figures[row] ?? [],
          peerName: hasEtcd ? etcd.name : "etcd",
          target: row === "backup" && keys === KEY_COUNTS.at(-1) ? { kind: "atMost", ratio: 1 } : undefined,
        });
      for (const { cluster } of subjects) await cluster.stop();
    }
    return { comparisons, measured: hasEtcd ? [etcd.measured] : [], missing: hasEtcd ? [] : [etcd] };
  },
};

/** Loads each cluster, and then lets the clusters take turns at backups and restarts. */
async function measure(context: PartContext, subjects: Subject[], keys: number): Promise<LargeStore[]> {
  const { workspace, quick, progress, rounds = quick ? 1 : DEFAULT_ROUNDS } = context;
  const stores = subjects.map((subject) => new LargeStore(workspace, subject, keys));
  progress(`scale, ${keys} keys: loading`);
  for (const store of stores) await store.load();
  for (let round = 1; round <= rounds; round++) {
    progress(`scale, ${keys} keys: round ${round}`);
    const inTurn = round % 2 === 1 ? stores : stores.toReversed();
    for (const store of inTurn) await store.backUp(round === rounds);
    for (const store of inTurn) await store.restartFollower();
  }
  return stores;
}

/** The measurements on one cluster. Each method adds to `figures`. */
class LargeStore {
  readonly figures: Record<Row, number[]> = {
    loadedMemory: [],
    restartedMemory: [],
    disk: [],
    restart: [],
    backup: [],
    backupSize: [],
  };
  private readonly workspace: Workspace;
  private readonly subject: Subject;
  private readonly keys: number;

  constructor(workspace: Workspace, subject: Subject, keys: number) {
    this.workspace = workspace;
    this.subject = subject;
    this.keys = keys;
  }

  /** Writes all keys. The client then checks that each key was written once. */
  async load(): Promise<void> {
    const { workspace, subject, keys, figures } = this;
    const { cluster } = subject;
    const work: Work = {
      kind: "bulk",
      prefix: PREFIX,
      keys,
      valueBytes: VALUE_BYTES,
      clients: 8,
      warmUpMs: 0,
      measureMs: 0,
    };
    const { memoryMib } = await runWork(
      workspace,
      subject.client(await cluster.leader()),
      work,
      cluster.pids,
    );
    figures.loadedMemory.push(memoryMib);
    figures.disk.push(Math.max(...cluster.dataDirs.map(allocatedBytes)) / MIB);
  }

  async backUp(checksFile: boolean): Promise<void> {
    const { workspace, subject, keys, figures } = this;
    const file = join(workspace.directory, "backup");
    const leader = await subject.cluster.leader();
    figures.backup.push(await this.secondsFor(() => subject.backUp(leader, file)));
    figures.backupSize.push(statSync(file).size / MIB);
    if (checksFile) await subject.checkBackup(file, { keys, valueBytes: VALUE_BYTES });
    rmSync(file);
  }

  /** Stops a follower, and measures the time from its start until it returns the last key. */
  async restartFollower(): Promise<void> {
    const { subject, keys, figures } = this;
    const { cluster } = subject;
    const follower = ((await cluster.leader()) + 1) % SERVERS;
    const lastKey = PREFIX + String(keys - 1).padStart(8, "0");
    await cluster.end(follower, "SIGTERM");
    const seconds = await this.secondsFor(async () => {
      cluster.restart(follower);
      const bytes = await poll("the restart", RESTART_TIMEOUT_MS, () =>
        subject.valueBytes(follower, lastKey),
      );
      if (bytes !== VALUE_BYTES) throw new Error(`${lastKey} has ${bytes} bytes instead of ${VALUE_BYTES}`);
    });
    figures.restart.push(seconds);
    figures.restartedMemory.push(ownMemoryBytes(cluster.pids[follower]!) / MIB);
  }

  /** Times a step. The disk is synced first, so that the step does not pay for earlier writes. */
  private async secondsFor(step: () => Promise<void>): Promise<number> {
    await runProgram(this.workspace, "sync", ["--file-system", this.workspace.directory]);
    const beganMs = performance.now();
    await step();
    return (performance.now() - beganMs) / 1000;
  }
}

/** Returns the disk space of a directory's files, as `du` counts it. A file may be removed meanwhile. */
function allocatedBytes(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .map((path) => statSync(join(directory, path), { throwIfNoEntry: false })?.blocks ?? 0)
    .reduce((sum, blocks) => sum + blocks * BLOCK_BYTES, 0);
}
