/**
 * Runs an update's callback until its commit succeeds.
 *
 * Tested in `test/kv/client/recipes/update.test.ts` and `test/kv/client/recipes/update-backlog.test.ts`.
 */

import { Deadline } from "../../platform/deadline.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { throwIfAborted } from "../arguments/read-arguments.ts";
import { reportTimeout, reportWait } from "../calls/call-report.ts";
import type { InternalCallOptions } from "../calls/delivery-limits.ts";
import { RepeatedWarning } from "../calls/repeated-warning.ts";
import { AFTER_UNCERTAIN_ATTEMPT, hasCode, isOutage } from "../calls/try-failure.ts";
import type { ClientCore } from "../client-core.ts";
import { KvUnavailableError } from "../errors.ts";
import type { Scope } from "../keys/scope.ts";
import {
  CONFLICT_PAUSE_MAX_FACTOR,
  CONFLICT_PAUSE_MAX_MS,
  EAGER_ATTEMPTS,
  FIRST_STREAK_COMMITS,
  REST_FACTOR,
  REST_MAX_FACTOR,
  STREAK_COMMITS,
  STREAK_PAUSE_FACTOR,
  TURN_RESERVE_FACTOR,
  TURN_RESERVE_MAX_SHARE,
} from "../policy.ts";
import { LatestCommits } from "./latest-commits.ts";
import type { Store } from "./store.ts";
import { type KvUpdate, UpdateAttempt } from "./update-attempt.ts";
import { type Footprint, isInRange, type Snapshot, type Streak } from "./update-commit.ts";
import type { Contender, Handover, UpdateQueue } from "./update-queue.ts";
import { UpdateQueues } from "./update-queues.ts";
import { commitWithRechecks } from "./update-recheck.ts";

/** An update logs a warning when it has had this many conflicts and has competed for this long. */
const WARNING_CONFLICTS = 10;
const CONFLICT_WARNING_MS = 10_000;
/** A timer can fire this much before its time. */
const TIMER_ERROR_MS = 2;

/** The state that the updates of one client share. */
interface SharedState {
  readonly queues: UpdateQueues;
  readonly commits: LatestCommits;
  readonly conflictWarning: RepeatedWarning;
}

/** An update's membership in the queue of a key. */
interface Turn {
  readonly name: string;
  readonly queue: UpdateQueue;
  /** When the update got the turn, which it may have lost since. */
  grantedMs: number | undefined;
}

type Attempt = Pick<UpdateAttempt<unknown>, "footprint" | "revision" | "known">;

const statesOfClients = new WeakMap<ClientCore, SharedState>();

/** Implements `KvClient.update`. */
export async function update<Value, Result>(
  store: Store,
  scope: Scope<Value>,
  work: (tx: KvUpdate<Value>) => Result | Promise<Result>,
  options: KvCallOptions,
): Promise<Result> {
  const updater = new Updater(store, options);
  try {
    for (;;) {
      const attempt = updater.startAttempt(scope);
      const outcome = await attempt.run(work);
      const isDone = await updater.finishAttempt(attempt, outcome !== undefined);
      if (isDone && outcome?.status === "fulfilled") return outcome.value;
      if (isDone && outcome?.status === "rejected") throw outcome.reason;
    }
  } catch (error) {
    updater.noteFailure(error);
    throw error;
  } finally {
    updater.leaveQueue();
  }
}

/** Commits the attempts of one update, and decides when the next attempt starts (rule 16.2). */
class Updater implements Contender {
  wake: Contender["wake"] = () => {};
  wasDismissed = false;
  private readonly store: Store;
  private readonly core: ClientCore;
  private readonly shared: SharedState;
  private readonly options: KvCallOptions;
  private readonly startMs: number;
  /** When the update began to compete with other clients. Waiting for this client's updates and rests does not count. */
  private contestStartMs: number;
  private attempt: Pick<Contender, "isInApplication"> | undefined;
  private attemptStartMs = 0;
  private attempts = 0;
  private conflicts = 0;
  private hasWarned = false;
  private hasCommitted = false;
  /** The keys that the next attempt need not read. */
  private snapshot: Snapshot | undefined;
  /**
   * Whether a request of this update has shown the store's state. Until then, its snapshots come from other updates,
   * and could lack writes that had completed before this update began.
   */
  private hasSeenStore = false;
  private turn: Turn | undefined;
  /** Whether a conflict has moved the update to another queue. */
  private hasMoved = false;

  constructor(store: Store, options: KvCallOptions) {
    this.store = store;
    this.core = store.core;
    this.shared = sharedStateOf(store.core);
    this.options = options;
    this.startMs = store.core.world.nowMs();
    this.contestStartMs = this.startMs;
  }

  startAttempt<Value>(scope: Scope<Value>): UpdateAttempt<Value> {
    this.limits();
    this.attempts += 1;
    this.attemptStartMs = this.core.world.nowMs();
    const commits = this.attempts === 1 ? this.shared.commits : undefined;
    const attempt = new UpdateAttempt(this.store, scope, this.limits, this.snapshot, commits);
    this.attempt = attempt;
    return attempt;
  }

  get isInApplication(): boolean {
    return this.attempt?.isInApplication === true;
  }

  /**
   * Returns true if the attempt's outcome is the update's outcome. Otherwise, returns when the next attempt should start.
   * @param isComplete  false if the attempt could not read its revision
   */
  async finishAttempt(attempt: Attempt, isComplete: boolean): Promise<boolean> {
    const { footprint } = attempt;
    this.hasSeenStore ||= attempt.known === undefined;
    if (isComplete && footprint.writes.size === 0 && this.hasSeenStore) return true;
    const contended = contendedKeys(footprint);
    this.snapshot = undefined;
    if (this.turn === undefined && contended.length > 0) {
      const name = this.shared.queues.busiest(contended);
      if (this.shared.queues.has(name)) {
        this.shared.queues.noteReturn(name, this.attemptStartMs);
        await this.waitForFirstTurn(name, contended, attempt);
        return false;
      }
      // Take the turn before the commit, so that the client's other updates send no commits that must fail.
      this.join(name);
    }
    if (isComplete && (await this.commit(attempt))) return true;
    await this.prepareRetry(contended, attempt);
    return false;
  }

  /** Dismisses the queue after an outage, because its updates would otherwise time out one after another. */
  noteFailure(error: unknown): void {
    const { turn, core } = this;
    if (turn?.grantedMs === undefined || !isOutage(error) || this.leftMs <= 0) return;
    if (core.world.nowMs() - turn.grantedMs >= core.timeoutMs / 2) turn.queue.dismissWaiters();
  }

  leaveQueue(): void {
    this.turn?.queue.remove(this, this.snapshot, this.hasCommitted);
    this.turn = undefined;
  }

  private get holdsTurn(): boolean {
    return this.turn?.queue.isHeldBy(this) === true;
  }

  private join(name: string): Turn {
    this.leaveQueue();
    const queue = this.shared.queues.join(name, this);
    this.turn = { name, queue, grantedMs: queue.isHeldBy(this) ? this.core.world.nowMs() : undefined };
    return this.turn;
  }

  /** Returns true if the commit succeeded. Without writes, it only confirms that the attempt's reads are current. */
  private async commit({ footprint, revision = 0, known }: Attempt): Promise<boolean> {
    const commitStartMs = this.core.world.nowMs();
    const committing = commitWithRechecks(this.store, footprint, revision, this.limits);
    const committed = await committing.catch((error: unknown) => {
      // Outdated values may have led the callback to writes that it would not make otherwise.
      if (this.hasSeenStore || !isRefusalOfWrites(error)) throw error;
      return undefined;
    });
    this.snapshot = committed?.snapshot;
    this.hasSeenStore ||= this.snapshot !== undefined;
    if (committed?.isApplied !== true) {
      this.noteConflict();
      return false;
    }
    this.hasCommitted = true;
    if (footprint.writes.size === 0) return true;
    const commitMs = this.core.world.nowMs() - commitStartMs;
    const restMs = Math.min(
      REST_FACTOR * (this.attemptStartMs - this.contestStartMs),
      REST_MAX_FACTOR * commitMs,
    );
    if (this.turn !== undefined && restMs > commitMs)
      this.shared.queues.startRest(this.turn.name, Math.min(restMs, CONFLICT_PAUSE_MAX_MS));
    else await this.extendStreak(known, committed.snapshot!, commitMs);
    return true;
  }

  /** Offers the result of a commit to the client's next update, after a pause if the commit ends a streak. */
  private async extendStreak(base: Snapshot | undefined, result: Snapshot, commitMs: number): Promise<void> {
    const streak = nextInStreak(base?.streak);
    if (streak.commitsLeft === 0) await this.pause(STREAK_PAUSE_FACTOR * commitMs);
    this.snapshot = { ...result, streak };
    this.shared.commits.add(this.snapshot);
  }

  /** By the end of the wait, the client's other updates may have revealed that another key is the busier one. */
  private async waitForFirstTurn(
    name: string,
    contended: readonly string[],
    attempt: Attempt,
  ): Promise<void> {
    await this.waitForTurn(name, attempt);
    const busiest = this.shared.queues.busiest([name, ...contended]);
    if (this.holdsTurn && busiest !== name) await this.waitForTurn(busiest, attempt);
  }

  /** Moves to the queue of a key that has caused the conflict, or stays (rule 16.7). */
  private async prepareRetry(contended: readonly string[], attempt: Attempt): Promise<void> {
    if (this.turn === undefined) return this.backOff();
    const own = this.turn.name;
    const changed = changedKeys(contended, attempt.footprint, this.snapshot);
    // A further move needs a longer queue. Otherwise, an update could alternate between two busy keys for ever.
    const mayStay = this.hasMoved || changed.length === 0 || changed.includes(own);
    const name = this.shared.queues.busiest(mayStay ? [own, ...changed] : changed);
    if (name === own && this.holdsTurn) return this.backOff();
    this.hasMoved ||= name !== own;
    await this.waitForTurn(name, attempt);
  }

  private async waitForTurn(name: string, { revision = 0 }: Attempt): Promise<void> {
    this.limits();
    const turn = this.join(name);
    if (this.holdsTurn && this.shared.queues.restLeftMs(name) === 0) return;
    await reportWait(this.core.world, async () => {
      if (!this.holdsTurn) await this.waitInQueue(turn, revision);
      await this.rest(name);
      this.requireNotCancelled();
    });
  }

  private async rest(name: string): Promise<void> {
    const restMs = this.shared.queues.restLeftMs(name);
    if (restMs === 0) return;
    // The rest must leave the update time to commit.
    await this.pause(Math.min(restMs, this.leftMs / 2));
    this.contestStartMs = this.core.world.nowMs();
    this.snapshot = undefined;
  }

  /** Waits until the update gets the turn, is dismissed or must end. It has last read the store at `revision`. */
  private async waitInQueue(turn: Turn, revision: number): Promise<void> {
    const { world } = this.core;
    const { signal, timeoutMs } = this.options;
    const woken = new Promise<Handover | undefined>((resolve) => {
      this.wake = resolve;
    });
    const isLimited = signal !== undefined || timeoutMs !== undefined;
    const handover = await (isLimited ? new Deadline(world, this.leftMs, signal).race(woken) : woken);
    this.contestStartMs = world.nowMs();
    const knownRevision = this.snapshot?.revision ?? revision;
    // Reuse the keys that the previous update in the queue has read, unless they are older than this update's own
    // reads. Older keys could lack writes that had completed before this update began.
    this.snapshot = (handover?.snapshot?.revision ?? -1) >= knownRevision ? handover?.snapshot : undefined;
    this.wasDismissed ||= handover === undefined;
    if (handover === undefined) this.leaveQueue();
    else turn.grantedMs = world.nowMs();
    if (timeoutMs === undefined) return;
    // Under overload, every update would otherwise begin its turn too late to commit.
    const turnMs = handover !== undefined && turn.queue.hasWaiters ? handover.turnMs : 0;
    const reserveMs = Math.min(TURN_RESERVE_FACTOR * turnMs, TURN_RESERVE_MAX_SHARE * timeoutMs);
    if (this.leftMs < Math.max(reserveMs, TIMER_ERROR_MS)) throw this.timeoutError();
  }

  private async backOff(): Promise<void> {
    if (this.attempts <= EAGER_ATTEMPTS) return;
    // Even in a crowd, every other attempt starts at once, because a pause makes the failed commit's values outdated.
    if (this.snapshot !== undefined && this.attempts % 2 === 1) return;
    const { world } = this.core;
    const attemptMs = world.nowMs() - this.attemptStartMs;
    const longestMs = Math.min(attemptMs * CONFLICT_PAUSE_MAX_FACTOR, CONFLICT_PAUSE_MAX_MS);
    await this.pause(world.random() * longestMs);
    this.snapshot = undefined;
  }

  /** Waits for `durationMs`, but not beyond the update's deadline. */
  private pause(durationMs: number): Promise<void> {
    const limitMs = Math.max(Math.min(this.leftMs, CONFLICT_PAUSE_MAX_MS), 0);
    return this.core.outages.pause(Math.min(durationMs, limitMs), this.options.signal);
  }

  private noteConflict(): void {
    const { world } = this.core;
    this.conflicts += 1;
    if (
      this.hasWarned ||
      this.conflicts < WARNING_CONFLICTS ||
      world.nowMs() - this.contestStartMs < CONFLICT_WARNING_MS
    )
      return;
    this.hasWarned = true;
    this.shared.conflictWarning.log(
      () =>
        `an update has had ${this.conflicts} conflicts, and keeps retrying; its keys change faster than its callback runs. Shorten the callback, or let all writers of these keys take a lock`,
    );
  }

  private get leftMs(): number {
    return this.startMs + (this.options.timeoutMs ?? Number.POSITIVE_INFINITY) - this.core.world.nowMs();
  }

  private timeoutError(): KvUnavailableError {
    return new KvUnavailableError(`the update was not committed within ${this.options.timeoutMs} ms`, []);
  }

  private requireNotCancelled(): void {
    throwIfAborted(this.options);
    this.core.lifecycle.requireOpen();
  }

  /** Returns the limits for the next request, or throws if the update must end. */
  private readonly limits = (): InternalCallOptions => {
    const { signal, timeoutMs } = this.options;
    const { leftMs } = this;
    this.requireNotCancelled();
    if (leftMs <= 0) {
      reportTimeout(this.core.world);
      throw this.timeoutError();
    }
    return {
      signal,
      timeoutMs: timeoutMs && Math.min(leftMs, timeoutMs),
      outlastsQueue: timeoutMs === undefined,
    };
  };
}

/** Counts a commit. If the previous streak has ended, no other client has used its pause, so the next one is longer. */
function nextInStreak(streak: Streak | undefined): Streak {
  if (streak !== undefined && streak.commitsLeft > 0)
    return { ...streak, commitsLeft: streak.commitsLeft - 1 };
  const length = streak === undefined ? FIRST_STREAK_COMMITS : Math.min(2 * streak.length, STREAK_COMMITS);
  return { length, commitsLeft: length - 1 };
}

function sharedStateOf(core: ClientCore): SharedState {
  if (!statesOfClients.has(core))
    statesOfClients.set(core, {
      queues: new UpdateQueues(core),
      conflictWarning: new RepeatedWarning(core.world, "SUNDIAL_CONFLICTS"),
      commits: new LatestCommits(core.world),
    });
  return statesOfClients.get(core)!;
}

/** Whether a commit was certainly not applied, because of the keys or values in it. */
function isRefusalOfWrites(error: unknown): boolean {
  return (
    hasCode(error, "OUT_OF_LIMITS", "TOO_LARGE", "INVALID", "NO_SPACE", "DENIED") &&
    !AFTER_UNCERTAIN_ATTEMPT.has(error as Error)
  );
}

/** Returns the keys, and the first keys of the ranges, that an attempt has both read and written. */
function contendedKeys({ reads, ranges, writes }: Footprint): string[] {
  const written = [...writes.keys()];
  const writtenRanges = ranges.filter((range) => written.some((name) => isInRange(range, name)));
  return [...writtenRanges.map(({ start }) => start), ...written.filter((name) => reads.has(name))];
}

/** Returns those of `names` that have changed since the attempt read them, as far as the failed commit has shown. */
function changedKeys(names: readonly string[], { reads }: Footprint, latest: Snapshot | undefined): string[] {
  if (latest === undefined) return [];
  return names.filter((name) => latest.keys.get(name)?.modRevision !== reads.get(name)?.modRevision);
}
