// test-computes
/**
 * The log against a model, with the power failing or the process ending at any operation of the disk.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Log } from "../../../../src/kv/native/log/log.ts";
import { EntryRun } from "../../../../src/raft/index.ts";
import type { Entry, HardState } from "../../../../src/raft/types.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { firstSeed } from "../../../support/seeds.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { contentOf, describe, entries, entry, hardState, openLog } from "./log-harness.ts";

const RUNS = 300;
const LIVES = 5;
const STEPS = 40;

/** What the log holds according to the model: entry `first + i` at place i. */
interface State {
  readonly first: number;
  readonly entries: readonly string[];
  readonly hardState: HardState;
}

/** The operations of the disk end one by one, when and in which order the test wants. */
class World {
  readonly random: () => number;
  readonly disk: SimulatedDisk;
  private pending: (() => void)[] = [];

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.disk = new SimulatedDisk({ random: this.random, later: (callback) => this.pending.push(callback) });
  }

  below(limit: number): number {
    return Math.floor(this.random() * limit);
  }

  /** Ends one operation. */
  async step(): Promise<void> {
    const [callback] = this.pending.splice(this.below(this.pending.length), 1);
    callback?.();
    for (let i = 0; i < 12; i++) await null;
  }

  /** Waits for `promise` with the disk at work. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const mark = (): void => {
      isDone = true;
    };
    promise.then(mark, mark);
    for (let steps = 0; !isDone; steps++) {
      if (steps > 100_000) throw new Error("the disk has nothing more to do, and the promise waits");
      await this.step();
    }
    return promise;
  }

  /** The operations under way are lost with the process. */
  forget(): void {
    this.pending = [];
  }
}

/** One life of a server: it appends at random until it ends in the middle of something. */
class Life {
  private readonly world: World;
  private readonly log: Log;
  /** State after batch `id`, at place id. Place 0: what was recovered. */
  readonly states: State[];
  reported = 0;
  isOver = false;

  constructor(world: World, log: Log, recovered: State) {
    this.world = world;
    this.log = log;
    this.states = [recovered];
    log.onDurable = (id) => {
      assert.ok(id > this.reported && id < this.states.length);
      this.reported = id;
    };
    log.onFailure = () => {
      this.isOver = true;
    };
    world.disk.onPowerLost = () => {
      this.isOver = true;
    };
  }

  async live(): Promise<void> {
    const { world } = this;
    if (world.random() < 0.7) world.disk.losePowerAt = world.disk.operations + 1 + world.below(60);
    for (let steps = 0; steps < STEPS && !this.isOver; steps++) {
      const what = world.random();
      if (what < 0.38) this.append();
      else if (what < 0.4) this.beginAnew();
      else if (what < 0.43) world.disk.failNext("EIO", "sync");
      else if (what < 0.5) this.discard();
      else await world.step();
    }
    if (!this.isOver && world.random() < 0.5) await this.comeToRest();
    world.disk.endProcess();
    world.disk.losePowerAt = Number.POSITIVE_INFINITY;
    world.forget();
  }

  /** Left alone, the log brings everything to disk. */
  private async comeToRest(): Promise<void> {
    for (let steps = 0; steps < 1000 && !this.isOver; steps++) await this.world.step();
    assert.ok(this.isOver || this.reported === this.states.length - 1, "all batches are durable in the end");
  }

  private append(): void {
    const { world, log } = this;
    const before = this.states.at(-1)!;
    const drawn = this.nextHardState(before.hardState);
    const batch = this.nextEntries(drawn.currentTerm);
    // The batch can shorten the log, and Raft commits nothing beyond its end.
    const lastIndex = batch.at(-1)?.index ?? log.lastIndex;
    const state = drawn.commitIndex > lastIndex ? { ...drawn, commitIndex: lastIndex } : drawn;
    const kept =
      batch.length === 0 ? before.entries : before.entries.slice(0, batch[0]!.index - before.first);
    this.states.push({ first: before.first, entries: [...kept, ...batch.map(describe)], hardState: state });
    log.append({
      id: this.states.length - 1,
      hardState: world.random() < 0.9 ? state : this.saidAlready(state),
      entries: EntryRun.of(batch),
    });
  }

  /** As when a snapshot is installed, ahead of the log or in the middle of what it has beyond the commit index. */
  private beginAnew(): void {
    const { world, log } = this;
    const { hardState: state } = this.states.at(-1)!;
    const index = Math.max(state.commitIndex, log.firstIndex) + world.below(6);
    const term = 1 + world.below(Math.max(1, state.currentTerm));
    if (term > state.currentTerm) return;
    const batch = Array.from({ length: world.below(3) }, (_, at) =>
      entry(index + 1 + at, state.currentTerm, "anew"),
    );
    const next = hardState(state.currentTerm, state.votedFor, index);
    this.states.push({ first: index + 1, entries: batch.map(describe), hardState: next });
    log.append({
      id: this.states.length - 1,
      hardState: next,
      restart: { index, term },
      entries: EntryRun.of(batch),
    });
  }

  /** null in place of a hard state is for one that did not change. */
  private saidAlready(state: HardState): HardState | null {
    return state === this.states.at(-2)!.hardState ? null : state;
  }

  private nextHardState(before: HardState): HardState {
    const { world, log } = this;
    const what = world.random();
    if (what < 0.15) return hardState(before.currentTerm + 1, world.below(3), before.commitIndex);
    if (what < 0.3 && before.votedFor === 0) return { ...before, votedFor: 1 + world.below(3) };
    if (what < 0.6)
      return { ...before, commitIndex: Math.min(log.lastIndex, before.commitIndex + world.below(3)) };
    return before;
  }

  private nextEntries(term: number): Entry[] {
    const { world, log } = this;
    const uncommitted = log.lastIndex - this.states.at(-1)!.hardState.commitIndex;
    const back = world.random() < 0.2 ? world.below(Math.min(uncommitted, 4) + 1) : 0;
    const from = Math.max(log.lastIndex + 1 - back, log.firstIndex);
    const prevTerm = log.termAt(from - 1);
    if (prevTerm > term) return [];
    const text = "x".repeat(world.below(world.random() < 0.2 ? 700 : 40));
    return Array.from({ length: world.below(5) }, (_, at) => entry(from + at, term, `${at}${text}`));
  }

  private discard(): void {
    const { commitIndex } = this.states.at(-1)!.hardState;
    // Never behind a place where it is to begin anew: nothing was brought to a store there.
    void this.log.discardThrough(Math.min(commitIndex, this.log.durableIndex), this.world.random() < 0.8);
  }
}

/** The states in which a crash may leave the log: after any batch from the last reported one on, or in the middle of one. */
function isPossible(recovered: State, life: Life): boolean {
  return life.states.slice(life.reported).some((state, at) => {
    const last = recovered.first + recovered.entries.length;
    const isWhole = last === state.first + state.entries.length;
    // A batch may be more than one frame.
    return (isWhole || at > 0) && beginsLike(recovered, state);
  });
}

/** Of the entries before the first that was recovered the log may have been discarded. */
function beginsLike(recovered: State, state: State): boolean {
  const from = recovered.first - state.first;
  const part = state.entries.slice(from, from + recovered.entries.length);
  return from >= 0 && from <= state.entries.length && sameStrings(part, recovered.entries);
}

function sameStrings(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((text, at) => text === b[at]);
}

function checkHardState({ hardState: found, entries }: State, life: Life, lastIndex: number): void {
  const candidates = life.states.slice(life.reported).map((state) => state.hardState);
  const isKnown = candidates.some(
    (state) => state.currentTerm === found.currentTerm && state.votedFor === found.votedFor,
  );
  assert.ok(
    isKnown,
    `term ${found.currentTerm}, vote ${found.votedFor} is none of ${JSON.stringify(candidates)}`,
  );
  assert.ok(found.commitIndex <= lastIndex);
  const lastTerm = Number(entries.at(-1)?.split("/")[1] ?? 0);
  assert.ok(lastTerm <= found.currentTerm, "an entry is on disk before its term");
}

async function run(seed: number): Promise<void> {
  const world = new World(seed);
  const options = {
    segmentBytes: 2048,
    frameLimitBytes: 512,
    tailLimitBytes: world.below(2) * 1000,
    firstSegmentBytes: seed % 2 === 0 ? 2048 : 256,
  };
  let log = await world.finish(openLog(world.disk, options));
  let state: State = { first: 1, entries: [], hardState: log.recovered.hardState };
  for (let lives = 0; lives < LIVES; lives++) {
    const lifeFirst = log.firstIndex;
    const life = new Life(world, log, state);
    await life.live();
    log = await world.finish(openLog(world.disk, options));
    const entries = await world.finish(contentOf(log));
    state = { first: log.firstIndex, entries, hardState: log.recovered.hardState };
    assert.ok(log.firstIndex >= lifeFirst);
    assert.ok(isPossible(state, life), `after batch ${life.reported} was reported`);
    checkHardState(state, life, log.lastIndex);
    if (world.random() < 0.3) {
      world.disk.losePower();
      world.forget();
      log = await world.finish(openLog(world.disk, options));
      const again = await world.finish(contentOf(log));
      assert.ok(sameStrings(again, state.entries), "what was read after a restart is there after the next");
    }
  }
}

test("whatever was reported durable is there after any crash, and nothing that was not appended", async () => {
  const first = firstSeed(RUNS);
  for (let seed = first; seed < first + RUNS; seed++) {
    try {
      await run(seed);
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
  }
});

/** One write is under way, a vote waits for it, and then a leader replaces entries and commits the new ones. */
async function replaceWhileVoting(seed: number): Promise<Log> {
  const world = new World(seed);
  const log = await world.finish(openLog(world.disk));
  const durable = (id: number): Promise<void> =>
    new Promise((resolve) => {
      log.onDurable = (reported) => reported >= id && resolve();
    });
  const append = (id: number, state: HardState, from: number, to: number): void =>
    log.append({ id, hardState: state, entries: EntryRun.of(entries(from, to, state.currentTerm)) });
  append(1, hardState(1, 1, 2), 1, 9);
  await world.finish(durable(1));
  append(2, hardState(1, 1, 2), 10, 10);
  log.append({ id: 3, hardState: hardState(2, 3, 2), entries: EntryRun.NONE });
  append(4, hardState(2, 3, 8), 5, 8);
  await world.finish(durable(3));
  world.disk.losePower();
  world.forget();
  return world.finish(openLog(world.disk));
}

test("a commit index is not on the disk before the entries that it was learned of (§5.3)", async () => {
  let olds = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const log = await replaceWhileVoting(seed);
    const isOld = log.termAt(5) === 1;
    assert.equal(log.recovered.hardState, hardState(2, 3, isOld ? 2 : 8));
    if (isOld) olds += 1;
  }
  assert.ok(olds > 5 && olds < 20, `${olds} times the old entries are still there`);
});

test.run();
