import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Workspace } from "./workspace.ts";

/** The work of one client process. `workers/fairness-client.ts` and `peers/etcd-load/fairness.go` implement it. */
export interface Job {
  readonly kind: "quiet" | "ranges" | "listings" | "watches" | "transactions" | "json" | "waiters";
  /** The number of loops, each of which makes one call at a time. */
  readonly concurrency?: number;
  /** The number of keys that one call reads or writes. */
  readonly keys?: number;
  readonly valueBytes?: number;
  readonly watchedRanges?: number;
}

export interface JobResult {
  readonly completed: number;
  readonly failed: number;
  /** Only the quiet client reports the remaining fields. Its puts and gets alternate, and failed calls are included. */
  readonly latenciesMs?: readonly number[];
  readonly elections?: number;
  readonly lostLock?: boolean;
}

export interface FairnessClient<Result = JobResult> {
  start(): void;
  finish(): Promise<Result>;
}

/**
 * Starts a client process, and resolves when it has prepared its job. The process prints a line when it is ready,
 * starts when it reads a line, and prints its result when its input ends.
 */
export async function prepareClient<Result = JobResult>(
  workspace: Workspace,
  [program, ...args]: readonly string[],
  job: { readonly kind: string },
): Promise<FairnessClient<Result>> {
  const child = workspace.adopt(
    spawn(program!, [...args, JSON.stringify(job)], { stdio: ["pipe", "pipe", "inherit"] }),
  );
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (done) throw new Error(`the client for "${job.kind}" exited without a result`);
    return value;
  };
  await nextLine();
  return {
    start: () => child.stdin.write("\n"),
    async finish() {
      child.stdin.end();
      return JSON.parse(await nextLine()) as Result;
    },
  };
}
