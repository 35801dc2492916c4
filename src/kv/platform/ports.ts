import type { RpcCaller } from "../../oncrpc/procedure.ts";

/**
 * The world as the node, the log and the sessions see it. Production plugs in the real ones
 * (`real-ports.ts`); the simulator plugs in its own, and so runs the very same code. Clients have theirs in
 * `client/client-world.ts`. Nothing else under `src/kv` may call `fs`, `Date`, `setTimeout` or `Math.random`.
 */

/** Time that only goes forward, and timers on it. */
export interface Clock {
  /** Milliseconds since an arbitrary moment; never goes back, whatever the wall clock does. */
  nowMs(): number;
  /**
   * The time of day, in ms since 1970. It does not stand still while the machine sleeps, but somebody may set
   * it: nothing that has to be right may rely on it alone.
   */
  timeOfDayMs(): number;
  /** Calls `callback` once, `delayMs` from now. Returns a function that takes it back. */
  after(delayMs: number, callback: () => void): () => void;
  /**
   * Calls `callback` when the input that is at hand has been dealt with, before time goes on (one turn of the
   * event loop).
   */
  endOfTurn(callback: () => void): void;
}

/** Numbers that nobody can foresee. */
export interface Random {
  /** An integer, 1 to 2^53 − 1. */
  identifier(): number;
  /** `count` random bytes. */
  bytes(count: number): Uint8Array;
}

/**
 * One directory of files. Names are plain, without slashes.
 * All operations reject with the errno of the system in `code` (`ENOSPC`, `EIO`, …).
 */
export interface Disk {
  /** Where the directory is, for messages to people. */
  readonly path: string;
  list(): Promise<string[]>;
  open(name: string): Promise<DiskFile>;
  /** Makes a new, empty file; fails when there is one. */
  create(name: string): Promise<DiskFile>;
  /** Replaces `to`, if there is one. Durable only after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  remove(name: string): Promise<void>;
  /** Makes creations, renames and removals durable. */
  syncDirectory(): Promise<void>;
}

export interface DiskFile {
  size(): Promise<number>;
  /** Up to `lengthBytes` from `position`; fewer only at the end of the file. */
  read(position: number, lengthBytes: number): Promise<Uint8Array>;
  /** Writes all of `bytes`. Durable only after `sync`. `bytes` must not change until it resolves. */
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
  /** A way to call the server at `address`; connects when it is used, and again after a disconnection. */
  link(address: string, events: LinkEvents): Link;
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

export interface LinkEvents {
  onConnect(): void;
  onDisconnect(): void;
}
