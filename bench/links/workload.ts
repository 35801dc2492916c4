import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { run } from "../../test/support/child-programs.ts";
import { eventually } from "../../test/support/eventually.ts";
import { scratchDirectory } from "../../test/support/scratch-directory.ts";
import type { LinkedStore, Role } from "./linked-store.ts";

const SMALL_VALUE = randomBytes(100);
const LARGE_BYTES = 1_000_000;
const WATCHED = "watched/";
const CLIENT_ROLES = ["leader", "follower"] as const;
const IDLE_CALLS = 5;
const WRITE_PAUSE_MS = 100;

export interface WorkloadSize {
  /** How many values of 1 MB each of the two clients writes and reads back. */
  readonly largeValues: number;
  /** How many values of 1 MB the laggard misses. */
  readonly missedValues: number;
}

type Measured = `${"put" | "get" | "1 MB put" | "1 MB get"} at ${Role}` | "backup" | "catch-up";
export type Operation = Measured | "background put" | "missed put" | "watch";

export interface WorkloadResult {
  /** The increase of the Raft term. */
  readonly elections: number;
  /** One line for each failed operation. */
  readonly failures: readonly string[];
  readonly isLockLost: boolean;
  /** The durations of the successful operations. */
  readonly durationsMs: ReadonlyMap<Operation, readonly number[]>;
  /** All bytes that the laggard received from its peers during its catch-up, divided by the bytes that it missed. */
  readonly catchUpTraffic: number;
}

/**
 * The work in one cell of the matrix. A lock is held and a watch runs throughout. Small calls are timed first. Then
 * small writes continue in the background, during 1 MB puts and gets, a backup and a follower's catch-up.
 */
export class LinkWorkload {
  private readonly store: LinkedStore;
  private readonly failures: string[] = [];
  private readonly durationsMs = new Map<Operation, number[]>();
  private readonly acknowledgedKeys: string[] = [];
  private readonly watchedKeys = new Set<string>();
  private keyCount = 0;
  private isWriting = true;

  constructor(store: LinkedStore) {
    this.store = store;
  }

  async run({ largeValues, missedValues }: WorkloadSize): Promise<WorkloadResult> {
    const { store, failures, durationsMs } = this;
    const [firstTerm, isLockHeld] = await Promise.all([store.term(), store.lock()]);
    const watching = new AbortController();
    void this.watch(watching.signal);
    try {
      await Promise.all(CLIENT_ROLES.map((at) => this.smallCalls(at)));
      const writers = CLIENT_ROLES.map((at) => this.writeInBackground(at));
      for (let i = 0; i < largeValues; i++) {
        for (const at of CLIENT_ROLES) await this.largeCalls(at);
      }
      await this.measure("backup", () => this.backup());
      const catchUpTraffic = await this.catchUp(missedValues);
      this.isWriting = false;
      await Promise.all(writers);
      await this.measure("watch", () => this.allWatched());
      const elections = (await store.term()) - firstTerm;
      return { elections, failures, isLockLost: !(await isLockHeld()), durationsMs, catchUpTraffic };
    } finally {
      this.isWriting = false;
      watching.abort();
    }
  }

  private async smallCalls(at: Role): Promise<void> {
    for (let i = 0; i < IDLE_CALLS; i++) {
      const key = await this.put(`put at ${at}`, at, SMALL_VALUE);
      if (key !== undefined) await this.measure(`get at ${at}`, () => this.verify(at, key, SMALL_VALUE));
    }
  }

  private async largeCalls(at: Role): Promise<void> {
    const value = randomBytes(LARGE_BYTES);
    const key = await this.put(`1 MB put at ${at}`, at, value);
    if (key !== undefined) await this.measure(`1 MB get at ${at}`, () => this.verify(at, key, value));
  }

  private async writeInBackground(at: Role): Promise<void> {
    while (this.isWriting) {
      await this.put("background put", at, SMALL_VALUE);
      await sleep(WRITE_PAUSE_MS);
    }
  }

  private async backup(): Promise<void> {
    const { code, stderr } = await run(this.store.backupCommand(join(scratchDirectory(), "backup")));
    if (code !== 0) throw new Error(stderr.trim());
  }

  /** Returns `WorkloadResult.catchUpTraffic`. */
  private async catchUp(missedValues: number): Promise<number> {
    const { store } = this;
    const { leader, follower, laggard } = store.hosts;
    const receivedBytes = (): number => laggard.bytesFrom(leader) + laggard.bytesFrom(follower);
    await store.killLaggard();
    for (let i = 0; i < missedValues; i++)
      await this.measure("missed put", () => store.put("leader", `missed/${i}`, randomBytes(LARGE_BYTES)));
    await this.measure("missed put", () => store.put("leader", "missed/last", SMALL_VALUE));
    const bytesBefore = receivedBytes();
    store.startLaggard();
    await this.measure("catch-up", () =>
      eventually("the follower catches up", async () => (await store.laggardHas("missed/last")) || undefined),
    );
    return (receivedBytes() - bytesBefore) / (missedValues * LARGE_BYTES);
  }

  private async watch(signal: AbortSignal): Promise<void> {
    try {
      for await (const key of this.store.watch(WATCHED, signal)) {
        if (this.watchedKeys.has(key)) this.failures.push(`watch: ${key} was reported twice`);
        this.watchedKeys.add(key);
      }
    } catch (error) {
      if (!signal.aborted) this.failures.push(`watch: ${(error as Error).message}`);
    }
  }

  private allWatched(): Promise<true> {
    return eventually(
      "the watch reports every acknowledged put",
      () => this.acknowledgedKeys.every((key) => this.watchedKeys.has(key)) || undefined,
    );
  }

  /** Writes a new watched key. Returns the key, or undefined if the put failed. */
  private async put(operation: Operation, at: Role, value: Buffer): Promise<string | undefined> {
    const key = `${WATCHED}${this.keyCount++}`;
    if (!(await this.measure(operation, () => this.store.put(at, key, value)))) return undefined;
    this.acknowledgedKeys.push(key);
    return key;
  }

  private async verify(at: Role, key: string, expected: Buffer): Promise<void> {
    const value = await this.store.get(at, key);
    if (value === undefined || !expected.equals(value)) throw new Error(`${key} has the wrong value`);
  }

  /** Records the duration or the failure of an operation, and returns whether it succeeded. */
  private async measure(operation: Operation, perform: () => Promise<unknown>): Promise<boolean> {
    const durationsMs = this.durationsMs.get(operation) ?? [];
    this.durationsMs.set(operation, durationsMs);
    const startMs = performance.now();
    try {
      await perform();
      durationsMs.push(performance.now() - startMs);
      return true;
    } catch (error) {
      this.failures.push(`${operation}: ${(error as Error).message}`);
      return false;
    }
  }
}

/** Everything in a result that must not happen on a steady link. */
export function problemsOf({ elections, failures, isLockLost }: WorkloadResult): string[] {
  const problems = [...failures];
  if (elections !== 0) problems.push(`elections: ${elections}`);
  if (isLockLost) problems.push("the lock was lost");
  return problems;
}
