import type { KvCluster } from "./kv-cluster.ts";
import { poll } from "./poll.ts";
import type { Work } from "./work.ts";
import { workerArgs } from "./workers.ts";
import type { Running, Workspace } from "./workspace.ts";

const START_TIMEOUT_MS = 60_000;

/** Running servers, and the command line of the client that sends a `Work` to them. */
export interface Servers {
  readonly client: (work: Work) => readonly string[];
  readonly pids: readonly number[];
  readonly stop: () => Promise<void>;
}

/** A peer of the part `rivals`. */
export interface Rival {
  readonly name: string;
  /** Its version and settings. */
  readonly measured: string;
  /** Starts servers without data, and waits until they accept puts. */
  readonly start: () => Promise<Servers>;
}

/** Returns the command line of a client that uses the `KvClient` of the build in `root`. */
export function kvWork(root: string, addresses: string): string[] {
  return [process.execPath, ...workerArgs("kv-work", [root, addresses])];
}

export async function serversOf(
  cluster: KvCluster,
  client: (addresses: string) => string[],
): Promise<Servers> {
  const addresses = cluster.addresses.split(",");
  const leader = addresses[await cluster.leader()]!;
  // The leader has the same share of the connections in every round.
  const all = [...addresses.filter((address) => address !== leader), leader].join();
  return {
    client: ({ connections }) => client(connections === undefined ? leader : all),
    pids: cluster.pids,
    stop: () => cluster.stop(),
  };
}

/**
 * Polls until new servers are ready.
 * @throws Error with the servers' output if they are not ready in time
 */
export async function pollServers<T>(
  what: string,
  processes: readonly Running[],
  ask: () => Promise<T | undefined> | T | undefined,
): Promise<T> {
  try {
    return await poll(what, START_TIMEOUT_MS, ask);
  } catch (error) {
    const { message, cause = "" } = error as Error;
    const outputs = processes.map((running) => `${running.name}:\n${running.output()}`);
    throw new Error([message, cause, ...outputs].join("\n"));
  }
}

/** @param directory  the workspace's subdirectory with the servers' data, which `stop` removes */
export function serversOfProcesses(
  workspace: Workspace,
  processes: readonly Running[],
  directory: string,
  client: readonly string[],
): Servers {
  return {
    client: () => client,
    pids: processes.map(({ pid }) => pid),
    stop: async () => {
      await Promise.all(processes.map((running) => running.stop("SIGKILL")));
      workspace.removeSubdirectory(directory);
    },
  };
}
