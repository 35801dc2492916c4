/** The work that runs beside the quiet client, in the order of the table's rows. */
import { prepareClient } from "../harness/fairness-client.ts";
import { diskReads } from "../harness/machine.ts";
import { sleep } from "../harness/poll.ts";
import { formatNumber } from "../harness/table.ts";
import {
  HISTORY_KEYS,
  LARGE_VALUES,
  type LargeJob,
  type LargeResult,
  type LoadedStore,
  MIB,
  OLD_VERSIONS,
  type ReadKind,
} from "./plan.ts";
import { diskBytes } from "./stored-data.ts";
import type { LargeCluster } from "./subject.ts";
import type { ThrottledWorkspace } from "./throttled-workspace.ts";

const JOIN_POLL_MS = 500;
/** Servers count as settled when together they read less than 1 MiB in this time. */
const SETTLED_MS = 3_000;

export interface Timing {
  /** How long a phase starts new calls. */
  readonly durationMs: number;
  /** When a phase abandons unfinished work. */
  readonly limitMs: number;
  /** The longest wait for the end of the background check. */
  readonly settleMs: number;
}

export interface Run extends Timing {
  readonly workspace: ThrottledWorkspace;
  readonly cluster: LargeCluster;
  readonly store: LoadedStore;
}

export interface Figure {
  readonly value: number;
  readonly unit: string;
}

export interface Outcome {
  readonly text: string;
  /** The speed of the work, if it has finished without a failure. */
  readonly figure?: Figure | undefined;
  /** The size of the data that the client has received. */
  readonly receivedBytes?: number;
}

export interface Phase {
  readonly name: string;
  readonly isOnlyForSundial?: boolean;
  /** Does the steps that are not measured, and returns the measured work. */
  prepare(run: Run, leader: string): Promise<() => Promise<Outcome>>;
}

/** Only the quiet client runs. */
export function rest(name: string, text: string): Phase {
  return { name, prepare: async (run) => () => sleep(run.durationMs).then(() => ({ text })) };
}

export const PHASES: readonly Phase[] = [
  rest("restart", "just after the start of all servers"),
  { name: "idle", prepare: prepareIdle },
  reads("ranges"),
  // An abandoned snapshot suspends cleaning for 30 s, so these two phases come long before the compaction.
  reads("backup", { calls: 1 }),
  { name: "join", prepare: async (run, leader) => () => join(run, leader) },
  { ...reads("listings"), isOnlyForSundial: true },
  reads("history", { calls: HISTORY_KEYS }),
  { ...reads("log"), isOnlyForSundial: true },
  reads("watch", { calls: 1 }),
  { ...reads("old-watch"), isOnlyForSundial: true },
  reads("gets", { concurrency: 16 }),
  reads("large-gets", { calls: LARGE_VALUES }),
  reads("transactions", { concurrency: 4 }),
  // Sends 100 transactions with ranges at once, while another client holds a lock. It needs `--limit=120`.
  { ...reads("range-burst", { calls: 1 }), isOnlyForSundial: true },
  // Catches up with five seconds of 100 changes a second, beside twelve readers of ranges.
  { ...reads("crowded-watch", { calls: 1 }), isOnlyForSundial: true },
  { name: "compaction", prepare: async (run, leader) => () => compact(run, leader) },
  // Like `range-burst`, with 50,000 puts with `ifExists`. Its old versions would be counted in the compaction.
  { ...reads("put-burst", { calls: 1 }), isOnlyForSundial: true },
];

async function prepareIdle({ cluster, settleMs, durationMs }: Run): Promise<() => Promise<Outcome>> {
  const readBytes = (): number => cluster.servers.pids.reduce((sum, pid) => sum + diskReads(pid).bytes, 0);
  const startMs = performance.now();
  let isSettled = false;
  while (!isSettled && performance.now() - startMs < settleMs) {
    const before = readBytes();
    await sleep(SETTLED_MS);
    isSettled = readBytes() - before < MIB;
  }
  const text = `background reads ${isSettled ? "had ended" : "CONTINUED"} after ${formatNumber(secondsSince(startMs))} s`;
  return () => sleep(durationMs).then(() => ({ text }));
}

function reads(kind: ReadKind, { concurrency = 1, calls = Number.MAX_SAFE_INTEGER } = {}): Phase {
  return {
    name: kind,
    async prepare({ workspace, cluster, store, durationMs, limitMs }, leader) {
      const job: LargeJob = { ...store, kind, concurrency, calls, durationMs, limitMs };
      const client = await prepareClient<LargeResult>(workspace, cluster.heavyClient(leader), job);
      return async () => {
        client.start();
        const result = await client.finish();
        if (result.failed > 0) process.exitCode = 1;
        return {
          text: describeReads(result, concurrency),
          figure: speedOf(result, concurrency),
          receivedBytes: result.bytes,
        };
      };
    },
  };
}

function speedOf(
  { completed, failed, seconds, isFinished }: LargeResult,
  concurrency: number,
): Figure | undefined {
  if (!isFinished || failed > 0) return undefined;
  if (concurrency > 1) return { value: completed / seconds, unit: "1/s" };
  return { value: (1_000 * seconds) / completed, unit: "ms" };
}

function describeReads(result: LargeResult, concurrency: number): string {
  const { completed, failed, lastError, bytes, seconds, isFinished } = result;
  const parts = [`${completed} in ${formatNumber(seconds)} s`];
  if (concurrency > 1) parts.push(`${formatNumber(completed / seconds)} a second`);
  else if (completed > 1) parts.push(`${formatNumber((1_000 * seconds) / completed)} ms each`);
  if (bytes > 0) parts.push(`${formatNumber(bytes / MIB / seconds)} MiB/s`);
  if (result.remark) parts.push(result.remark);
  if (!isFinished) parts.push("did not finish");
  if (failed > 0) parts.push(`${failed} FAILED (${lastError})`);
  return parts.join(", ");
}

async function join({ workspace, cluster, limitMs }: Run, leader: string): Promise<Outcome> {
  const revision = await cluster.revision(leader);
  const member = await cluster.addMember(leader);
  const startMs = performance.now();
  let hasJoined = false;
  while (!hasJoined && performance.now() - startMs < limitMs) {
    await sleep(JOIN_POLL_MS);
    // The new member does not respond while it starts.
    hasJoined = (await cluster.revision(member.address).catch(() => 0)) >= revision;
  }
  const seconds = secondsSince(startMs);
  await member.remove();
  const mib = (await diskBytes(workspace, member.dataDir)) / MIB;
  const text = `${formatNumber(mib)} MiB of files in ${formatNumber(seconds)} s`;
  return hasJoined ? { text, figure: { value: seconds, unit: "s" } } : { text: `${text}, did not finish` };
}

async function compact({ cluster, store, limitMs }: Run, leader: string): Promise<Outcome> {
  const startMs = performance.now();
  const isFinished = await cluster.compact(leader, store, AbortSignal.timeout(limitMs));
  const result = isFinished ? `${formatNumber(OLD_VERSIONS)} versions` : "did not finish";
  const seconds = secondsSince(startMs);
  const figure = isFinished ? { value: seconds, unit: "s" } : undefined;
  return { text: `${result} in ${formatNumber(seconds)} s`, figure };
}

export function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1_000;
}
