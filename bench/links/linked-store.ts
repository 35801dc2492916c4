import type { VirtualHost } from "../../test/support/network/virtual-network.ts";

/** The defaults of `KvClient`, which are used for etcd too. */
export const CALL_TIMEOUT_MS = 10_000;
export const LOCK_TTL_MS = 10_000;

/** The roles of the three servers when the workload starts. The laggard is the follower that has to catch up. */
export type Role = "leader" | "follower" | "laggard";

/** A cluster of Sundial or etcd on a virtual network, with one client for each server. */
export interface LinkedStore {
  readonly hosts: Readonly<Record<Role, VirtualHost>>;
  put(at: Role, key: string, value: Buffer): Promise<unknown>;
  /** Reads a value with a linearizable get. */
  get(at: Role, key: string): Promise<Uint8Array | undefined>;
  /** Yields the key of each put under `prefix` since the cluster was created. The follower serves the watch. */
  watch(prefix: string, signal: AbortSignal): AsyncIterable<string>;
  /** Takes a lock at the follower. Returns a function that checks whether the lock is still held. */
  lock(): Promise<() => Promise<boolean>>;
  /** The command that saves a backup from the leader. */
  backupCommand(file: string): string[];
  /** The current Raft term. */
  term(): Promise<number>;
  killLaggard(): Promise<unknown>;
  startLaggard(): void;
  /** Whether the laggard's own copy of the store has the key. */
  laggardHas(key: string): Promise<boolean>;
}

/** Assigns the roles to three servers, or to anything that is in the same order as the servers. */
export function byRole<T>(items: readonly T[], leaderIndex: number): Record<Role, T> {
  const [follower, laggard] = items.filter((_, index) => index !== leaderIndex);
  return { leader: items[leaderIndex]!, follower: follower!, laggard: laggard! };
}
