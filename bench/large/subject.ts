/** The steps of the `large` part that differ between Sundial and etcd. */
import type { Job } from "../harness/fairness-client.ts";
import { type KvCluster, VALUE_BYTES } from "../harness/kv-cluster.ts";
import type { Workspace } from "../harness/workspace.ts";
import type { LoadedStore } from "./plan.ts";

export const START_TIMEOUT_MS = 600_000;
export const CALL_TIMEOUT_MS = 30_000;
export const QUIET_JOB: Job = { kind: "quiet", valueBytes: VALUE_BYTES };

export interface Subject {
  readonly name: string;
  /** Subjects of the same system share their loaded data. */
  readonly system: "sundial" | "etcd";
  readonly memoryMib: number;
  /** Starts three servers on the data directories in the workspace, or on new ones. */
  start(workspace: Workspace): Promise<LargeCluster>;
}

export interface NewMember {
  readonly address: string;
  readonly dataDir: string;
  remove(): Promise<void>;
}

/** In these methods, `leader` and `address` are a server's `host:port`. */
export interface LargeCluster {
  readonly servers: KvCluster & { readonly dataDirs: readonly string[] };
  /** Returns the command line of the client for `QUIET_JOB`. */
  quietClient(leader: string): string[];
  /** Returns the command line of the client for a `LargeJob`. */
  heavyClient(leader: string): string[];
  /** Returns the revision that one server has applied. */
  revision(address: string): Promise<number>;
  /** Adds a learner, and starts it. */
  addMember(leader: string): Promise<NewMember>;
  /** Compacts the load's old versions. Resolves to whether they were removed before the signal was aborted. */
  compact(leader: string, store: LoadedStore, signal: AbortSignal): Promise<boolean>;
}

export function portsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, offset) => first + offset);
}

export async function leaderOf({ servers }: LargeCluster): Promise<string> {
  return servers.addresses.split(",")[await servers.leader()]!;
}
