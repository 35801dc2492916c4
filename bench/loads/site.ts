import { MemoryCgroup } from "../../test/support/memory-cgroup.ts";
import { type Crowd, type MemoryLimit, MIB } from "./situation.ts";

/** The work of a crowd. */
export type Calls = Omit<Crowd, "bytesPerSecond" | "roundTripMs">;

/** Clients that stay connected from one `run` to the next, unless they are C clients. */
export interface Clients {
  /** The processes that outlast a `run`. */
  readonly pids: readonly number[];
  /** Returns the first error, or undefined if all calls have succeeded. */
  run(calls: Calls): Promise<string | undefined>;
  close(): void;
}

/** The client beside the load. */
export interface SeparateClient extends Clients {
  hasLostLock(): Promise<boolean>;
}

/** One build's servers in one situation. */
export interface Site {
  /** The sizes of the separate client's small and medium calls. */
  readonly probeBytes: readonly number[];
  /** The servers that are running. */
  readonly pids: readonly number[];
  /** Starts the servers, and does all that precedes the load. */
  prepare(): Promise<void>;
  idleClients(): Promise<Clients>;
  separateClient(): Promise<SeparateClient>;
  crowd(crowd: Crowd): Promise<Clients>;
  /** Runs the load, and makes the situation's trouble meanwhile. */
  during(load: () => Promise<unknown>): Promise<unknown>;
  /** Returns how a server has ended without having been stopped, or undefined if none has. */
  loss(): string | undefined;
  close(): Promise<void>;
}

/** Returns a server's own cgroup. A server without a limit needs one too, for the eviction of its page cache. */
export function cgroupFor(limit: MemoryLimit | undefined): MemoryCgroup {
  return new MemoryCgroup(limit === undefined ? Infinity : limit.mib * MIB, limit?.isOnParent);
}
