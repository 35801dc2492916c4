import { execFileSync } from "node:child_process";
import crypto from "node:crypto";
import { openSync, read, readSync, write, writeSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { advanceTime, useVirtualTime } from "./virtual-time.ts";

/** The virtual duration of a turn of the event loop. A single put takes about ten turns. */
const BUSY_TURN_MS = 0.125;
/** Longer turns make a wait quicker to run. */
const IDLE_TURN_MS = 2.5;
/** The thread pool runs once in this many turns, so a sync takes longer than a message. */
const TURNS_PER_POOL_RUN = 4;

const BYTE = Buffer.alloc(1);
const ignore = (): void => {};

/**
 * Makes a process behave in the same way in every run, however fast or busy the machine is.
 *
 * Time is virtual, and advances with each turn of the event loop. Random values come from `Math.random`, which V8 must
 * have been given a seed for. The thread pool must have one thread, which runs only while the main thread waits for it.
 * Sockets stay real, because Linux delivers data on the loopback interface before the write returns.
 */
export class LockStep {
  /** A pipe whose read blocks the pool's thread between its runs. */
  private readonly gate: number;
  /** A pipe through which the pool's thread reports the end of a run. */
  private readonly done: number;
  private turnMs = BUSY_TURN_MS;
  private turns = 0;
  private isStopped = false;

  /** @param directory  where the pipes are created */
  constructor(directory: string) {
    this.gate = openPipe(join(directory, "gate"));
    this.done = openPipe(join(directory, "done"));
    useVirtualTime();
    useSeededRandomness();
    this.blockPool();
    setImmediate(this.turn);
    // Node waits for the pool's thread when it exits.
    process.on("exit", () => this.stop());
  }

  /** Lets `durationMs` of virtual time pass. */
  async idle(durationMs: number): Promise<void> {
    this.turnMs = IDLE_TURN_MS;
    await new Promise((resolve) => setTimeout(resolve, durationMs));
    this.turnMs = BUSY_TURN_MS;
  }

  private stop(): void {
    this.isStopped = true;
    writeSync(this.gate, BYTE);
  }

  private readonly turn = (): void => {
    if (this.isStopped) return;
    setImmediate(this.turn);
    if (++this.turns % TURNS_PER_POOL_RUN === 0) this.runPool();
    advanceTime(this.turnMs);
  };

  private blockPool(): void {
    read(this.gate, BYTE, 0, 1, null, ignore);
  }

  /** Runs all jobs that are queued in the pool, and returns when they have finished. */
  private runPool(): void {
    write(this.done, BYTE, ignore);
    this.blockPool();
    writeSync(this.gate, BYTE);
    readSync(this.done, BYTE);
  }
}

function openPipe(path: string): number {
  execFileSync("mkfifo", [path]);
  return openSync(path, "r+");
}

function useSeededRandomness(): void {
  const { random } = Math;
  // xids start at a random number. V8 allocates for each use of one above 2^31, so luck would change the count.
  Math.random = () => random() / 4;
  const fill = <T extends Uint8Array>(bytes: T): T => {
    for (let at = 0; at < bytes.length; at++) bytes[at] = random() * 256;
    return bytes;
  };
  Object.assign(crypto, {
    randomBytes: (count: number) => fill(Buffer.alloc(count)),
    randomInt: (below: number) => Math.floor(random() * below),
  });
  Object.assign(globalThis.crypto, { getRandomValues: fill });
  syncBuiltinESMExports();
}
