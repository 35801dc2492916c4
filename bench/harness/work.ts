import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { cpuSeconds, ownMemoryBytes } from "./machine.ts";
import type { Workspace } from "./workspace.ts";

/** What one client process does. `workers/kv-work.ts` and `peers/etcd-load/work.go` take it as JSON. */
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
   *     steady starts a call every millisecond: a put, then a get, and so on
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
  /** Only for `steady`. */
  readonly calls?: readonly CallTiming[];
}

export interface WorkFigures {
  readonly rate: number;
  readonly bytesEach: number;
  /** Processor time for one operation, in microseconds. */
  readonly serversUs: number;
  readonly clientUs: number;
  /** The memory of the largest server at the end, without mapped files. */
  readonly memoryMib: number;
  readonly calls: readonly CallTiming[];
}

/**
 * Runs a client. It prints one line when it begins to measure and one when it is done, and waits for the end of its
 * input. Then it checks that the store has all its writes.
 * @throws Error when a call or that check fails
 */
export async function runWork(
  workspace: Workspace,
  [command, ...args]: readonly string[],
  work: Work,
  serverPids: readonly number[],
): Promise<WorkFigures> {
  const child = workspace.adopt(spawn(command!, [...args, JSON.stringify(work)]));
  const ended = Promise.all([once(child, "close"), text(child.stderr)]);
  const used = (): number[] =>
    [serverPids, [child.pid!]].map((pids) => pids.reduce((sum, pid) => sum + cpuSeconds(pid).own, 0));
  let before: number[] | undefined;
  let figures: WorkFigures | undefined;
  for await (const line of createInterface({ input: child.stdout })) {
    if (before === undefined) {
      before = used();
      continue;
    }
    const { operations, seconds, valueBytes, calls = [] } = JSON.parse(line) as WorkDone;
    const [serversUs = 0, clientUs = 0] = used().map((now, i) => ((now - before![i]!) * 1e6) / operations);
    const memoryMib = Math.max(...serverPids.map(ownMemoryBytes)) / 2 ** 20;
    figures = {
      rate: operations / seconds,
      bytesEach: valueBytes / operations,
      serversUs,
      clientUs,
      memoryMib,
      calls,
    };
    child.stdin.end();
  }
  const [[code], problem] = await ended;
  if (code === 0 && figures !== undefined) return figures;
  throw new Error(`${work.kind} by ${[command, ...args].join(" ")}: exit code ${code}\n${problem}`);
}
