/** Creates the data directories of a large cluster, and controls their share of the page cache. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { prepareClient } from "../harness/fairness-client.ts";
import { poll } from "../harness/poll.ts";
import { runProgram } from "../harness/run-program.ts";
import type { Workspace } from "../harness/workspace.ts";
import type { StoreSize } from "../size/subjects.ts";
import type { LargeJob, LargeResult, LoadedStore } from "./plan.ts";
import { leaderOf, START_TIMEOUT_MS, type Subject } from "./subject.ts";

const LOAD_LIMIT_MS = 3 * 3_600_000;
const DESCRIPTION = "store.json";

/** Loads a new cluster, stops it, and moves its data directories into `target`, on the same file system. */
export async function loadStore(
  workspace: Workspace,
  subject: Subject,
  size: StoreSize,
  target: string,
): Promise<void> {
  console.error(`... loading ${subject.name}`);
  const cluster = await subject.start(workspace);
  const { servers } = cluster;
  const leader = await leaderOf(cluster);
  const job: LargeJob = {
    ...size,
    kind: "load",
    revision: 0,
    concurrency: 1,
    calls: 1,
    durationMs: LOAD_LIMIT_MS,
    limitMs: LOAD_LIMIT_MS,
  };
  const client = await prepareClient<LargeResult>(workspace, cluster.heavyClient(leader), job);
  client.start();
  const { completed, lastError, seconds } = await client.finish();
  if (completed === 0) throw new Error(`the load did not finish: ${lastError}`);
  const revision = await cluster.revision(await leaderOf(cluster));
  for (const address of servers.addresses.split(","))
    await poll(`${address} has all data`, START_TIMEOUT_MS, async () =>
      (await cluster.revision(address)) >= revision ? true : undefined,
    );
  await Promise.all(servers.pids.map((_, server) => servers.end(server, "SIGTERM")));
  mkdirSync(target, { recursive: true });
  for (const directory of servers.dataDirs) renameSync(directory, join(target, basename(directory)));
  writeFileSync(join(target, DESCRIPTION), JSON.stringify({ ...size, revision } satisfies LoadedStore));
  console.error(`... loaded in ${Math.round(seconds)} s`);
}

/** Describes the data that `loadStore` has put into a directory. */
export function storeIn(directory: string): LoadedStore {
  return JSON.parse(readFileSync(join(directory, DESCRIPTION), "utf8"));
}

/**
 * Removes a directory's files from the page cache. A page is charged to the cgroup that first touched it, so a server
 * could otherwise use the pages of the load or the copy without any limit.
 */
export async function evict(workspace: Workspace, directory: string): Promise<void> {
  const drop = ["dd", "of={}", "oflag=nocache", "conv=notrunc,fdatasync", "count=0", "status=none"];
  await runProgram(workspace, "find", [directory, "-type", "f", "-exec", ...drop, ";"]);
  const bytes = await cachedBytes(workspace, directory);
  if (bytes > 0)
    throw new Error(`${bytes} bytes of ${directory} stay in the page cache; use a directory on a disk`);
}

/** How much of a directory's files is in the page cache, whichever cgroup it is charged to. */
export async function cachedBytes(workspace: Workspace, directory: string): Promise<number> {
  const count = ["fincore", "--bytes", "--noheadings", "--output=RES"];
  const sizes = await runProgram(workspace, "find", [directory, "-type", "f", "-exec", ...count, "{}", ";"]);
  return sizes.split("\n").reduce((sum, size) => sum + Number(size), 0);
}

export async function diskBytes(workspace: Workspace, directory: string): Promise<number> {
  return Number.parseInt(await runProgram(workspace, "du", ["--summarize", "--block-size=1", directory]), 10);
}
