import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import type { Probed } from "./disk-probe.ts";
import { probeDisk } from "./disk-probe.ts";
import type { ClientJob } from "./interfaces-plan.ts";
import { cpuMicroseconds, ownMemoryBytes } from "./machine.ts";
import { percentile } from "./percentile.ts";
import type { Workspace } from "./workspace.ts";

/**
 * What one client process does. `workers/kv-work.ts` and `peers/etcd-load/work.go` take it as JSON. The clients of the
 * other peers implement only the kind `put`.
 */
export interface Work {
  /**
   *     fill   writes each key once; nothing is measured
   *     bulk   the same, in transactions of 100 keys
   *     put    the keys in turn
   *     get    at random
   *     range  1,000 neighbours
   *     txn    checks one key of the client's own, and puts it and two others
   *     load   puts 100 new keys in a transaction
   *     watch  puts, until every watcher has seen each put
   *     lock   takes and releases one lock
   *     steady writes its keys, and then starts a call every millisecond: a put, then a get, and so on
   */
  readonly kind: "fill" | "bulk" | "put" | "get" | "range" | "txn" | "load" | "watch" | "lock" | "steady";
  /** Of all its keys. */
  readonly prefix: string;
  readonly keys: number;
  readonly valueBytes: number;
  /** Each has one call at a time. */
  readonly clients: number;
  /** Puts use this many connections, spread over all servers. Default: one connection to the leader. */
  readonly connections?: number;
  /** Ten share a connection. */
  readonly watchers?: number;
  /** History is limited to about this many puts, and half as many again are made before the warm-up. */
  readonly historyPuts?: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

/** When a call started and finished, relative to its scheduled time. */
export interface CallTiming {
  readonly startedMs: number;
  readonly finishedMs: number;
}

/** What the client prints when the measured time is over. */
export interface WorkDone {
  readonly operations: number;
  readonly seconds: number;
  /** Of all values that were written, read or seen. */
  readonly valueBytes: number;
  /** The 99th percentile of the operations' latency. `steady` reports `calls` instead. */
  readonly p99Ms?: number;
  /** Only for `steady`. */
  readonly calls?: readonly CallTiming[];
}

/** The disk is probed only beside `steady`. */
export interface WorkFigures extends Probed {
  readonly operations: number;
  readonly rate: number;
  readonly p99Ms: number;
  readonly bytesEach: number;
  /** Processor time for one operation, in microseconds. */
  readonly serversUs: number;
  readonly clientUs: number;
  /** The memory of the largest server at the end, without mapped files. */
  readonly memoryMib: number;
  readonly calls: readonly CallTiming[];
}

/** A client process that has finished its warm-up. Both methods throw if a call or a check of the client fails. */
export interface WorkClient {
  /** Runs the work for `measureMs`. It can be called repeatedly. */
  measure(): Promise<WorkFigures>;
  /** Checks that the store has all of the client's writes, and ends the process. */
  finish(): Promise<void>;
}

/**
 * Starts a client, which prints one line after its warm-up. For each line of input, it then measures once and prints a
 * `WorkDone`. At the end of its input, it checks its writes and exits.
 */
export async function startWork(
  workspace: Workspace,
  [command, ...args]: readonly string[],
  work: Work | ClientJob,
  serverPids: readonly number[],
): Promise<WorkClient> {
  const child = workspace.adopt(spawn(command!, [...args, JSON.stringify(work)]));
  const ended = Promise.all([once(child, "close"), text(child.stderr)]);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const failure = async (): Promise<Error> => {
    const [[code], problem] = await ended;
    return new Error(`${work.kind} by ${[command, ...args].join(" ")}: exit code ${code}\n${problem}`);
  };
  const nextLine = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (done) throw await failure();
    return value;
  };
  await nextLine();
  return {
    async measure() {
      const serversBeforeUs = cpuMicroseconds(serverPids);
      const clientBeforeUs = cpuMicroseconds([child.pid!]);
      child.stdin.write("\n");
      const line = nextLine();
      const probed = work.kind === "steady" ? await probeDisk(workspace, line) : { syncsMs: [], repeats: 0 };
      const { operations, seconds, valueBytes, p99Ms, calls = [] } = JSON.parse(await line) as WorkDone;
      return {
        ...probed,
        operations,
        rate: operations / seconds,
        p99Ms:
          p99Ms ??
          percentile(
            calls.map(({ finishedMs }) => finishedMs),
            99,
          ),
        bytesEach: valueBytes / operations,
        serversUs: (cpuMicroseconds(serverPids) - serversBeforeUs) / operations,
        clientUs: (cpuMicroseconds([child.pid!]) - clientBeforeUs) / operations,
        memoryMib: Math.max(...serverPids.map(ownMemoryBytes)) / 2 ** 20,
        calls,
      };
    },
    async finish() {
      child.stdin.end();
      const [[code]] = await ended;
      if (code !== 0) throw await failure();
    },
  };
}

/** Starts a client, measures once, and ends the client. */
export async function runWork(...args: Parameters<typeof startWork>): Promise<WorkFigures> {
  const client = await startWork(...args);
  const figures = await client.measure();
  await client.finish();
  return figures;
}
