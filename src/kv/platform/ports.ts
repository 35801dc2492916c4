/**
 * This folder holds what clients and servers need from their platform: time, randomness, files, connections and
 * certificates. Start reading at the interfaces (ports) in this file.
 *
 * Production uses the real implementations (`front/real-ports.ts`). The simulator supplies its own, and so runs the
 * same code. The client's ports are in `client/client-world.ts`. Apart from these implementations, nothing under
 * `src/kv` may call `fs`, `Date`, `setTimeout` or `Math.random`.
 */

import type { RpcCaller } from "../../oncrpc/procedure.ts";

/** A monotonic clock with timers. */
export interface Clock {
  /** Milliseconds since an arbitrary moment; never goes back, whatever the wall clock does. */
  nowMs(): number;
  /**
   * The wall-clock time, in milliseconds since 1970. It runs while the machine sleeps, but it can be set, so
   * correctness must not depend on it alone.
   */
  timeOfDayMs(): number;
  /** Calls `callback` once, `delayMs` from now. Returns a function that cancels the timer. */
  after(delayMs: number, callback: () => void): () => void;
  /** Calls `callback` at the end of this turn of the event loop, after pending input has been handled. */
  endOfTurn(callback: () => void): void;
}

/** A source of unpredictable random values. */
export interface Random {
  /** Returns a random integer from 1 to 2^53 − 1. */
  identifier(): number;
  /** `count` random bytes. */
  bytes(count: number): Uint8Array;
}

/**
 * One directory of files. Names are plain, without slashes.
 * All operations reject with the errno of the system in `code` (`ENOSPC`, `EIO`, …).
 */
export interface Disk {
  /** The directory's path, for use in messages. */
  readonly path: string;
  list(): Promise<string[]>;
  open(name: string): Promise<DiskFile>;
  /**
   * Like `open`, but each `write` of the file is durable when it resolves. It makes no other write durable. After a write
   * has failed, its range may not be trusted until it has been written again: a `sync` does not repair it.
   */
  openDurable(name: string): Promise<DiskFile>;
  /** Creates an empty file. Fails if the file exists. */
  create(name: string): Promise<DiskFile>;
  /** Replaces `to`, if there is one. Durable only after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  remove(name: string): Promise<void>;
  /** Makes creations, renames and removals durable. */
  syncDirectory(): Promise<void>;
}

/** The size and the free space of a file system. */
export interface DiskSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface DiskFile {
  size(): Promise<number>;
  /**
   * Reads `lengthBytes` from `position`. Returns fewer bytes only at the end of the file.
   * @param buffer  at least `lengthBytes` of memory that the result may use, instead of a new buffer
   */
  read(position: number, lengthBytes: number, buffer?: Uint8Array): Promise<Uint8Array>;
  /**
   * Writes all of `bytes`, which must not change until it resolves. Durable only after `sync`, unless the file is from
   * `openDurable`.
   */
  write(position: number, bytes: Uint8Array): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  /** fdatasync(2). After it failed once, nothing written to this file may be trusted. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/**
 * The port through which a server reaches the others. Production makes RPC clients over TCP; the simulator
 * carries the calls itself.
 */
export interface Network {
  /** Creates a link to the server at `address`, which connects on first use and reconnects as needed. */
  link(address: string, events: LinkEvents): PeerLink;
}

/** A link drops a connection that it finds dead, which fails the calls on it (`liveness/watched-link.ts`). */
export interface Link extends RpcCaller {
  readonly connected: boolean;
  /** The measured round-trip time to the server, or 0 before the first connection. */
  readonly roundTripMs: number;
  /** The bytes that have arrived on all its connections so far, including parts of responses. */
  readonly receivedBytes: number;
  /** The bytes of calls that may still be on their way to the server. */
  readonly unconfirmedBytes: number;
  close(): void;
}

/** Resolves with true when the operating system has accepted a link's buffered calls, or with false if the connection ends. */
export type Drain = Promise<boolean>;

/** A link from one server to another. */
export interface PeerLink extends Link {
  /** Returns a `Drain` if more than `limitBytes` of calls are buffered in this process. */
  drainAbove(limitBytes: number): Drain | undefined;
}

export interface LinkEvents {
  /** Whether the link keeps the buffers of large calls for later calls. Default: false. */
  readonly reusesOutput?: boolean | undefined;
  onConnect(): void;
  onDisconnect(): void;
}
