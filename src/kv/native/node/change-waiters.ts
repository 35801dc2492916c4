/**
 * The table of watchers that are waiting for a key to change.
 *
 * Tested in `test/kv/native/handlers/watch.test.ts`.
 */

import type { Raft } from "../../../raft/index.ts";
import { KV_EVENTS_MAX } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { isLast } from "../store/change.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { ServerHealth } from "./health/server-health.ts";
import { InterestIndex } from "./interest-index.ts";

/** How many watchers are answered in one turn of the event loop, which takes a few milliseconds. */
const ANSWERS_PER_TURN = 250;
/** The number of matches between changes and watched ranges that applying one slice of the log may cause. */
const MATCHES_MAX = 100_000;

/** A watch's filter, which selects the changes to report. */
export interface Interest {
  /** A canonical encoding of the filter, by which identical watches are grouped. */
  readonly name: string;
  readonly spans: readonly KeySpan[];
  /** How long to wait for further changes after the first one. */
  readonly gatherMs: number;
  /** Whether the change is of a wanted kind. Its key is already known to match. */
  wants(change: Change): boolean;
}

/** All matching changes before `next` that the watcher has not yet received. */
export interface Found {
  readonly revisions: readonly number[];
  readonly next: number;
  /** The size of the changes' keys and values, if it is known. */
  readonly bytes?: number;
}

/** Why a wait has ended. */
export type Waited =
  /** Matching changes were found. Watchers with identical requests share this object. */
  | { readonly kind: "found"; readonly found: Found }
  /** The caller has to search the stored changes itself, starting at its current position. */
  | { readonly kind: "look" }
  /** The wait timed out or its position was compacted, and there is no matching change before revision `next`. */
  | { readonly kind: "timeIsUp"; readonly next: number }
  /** There has been no leader for an election time-out. */
  | { readonly kind: "noLeader" }
  /** This server stays behind the leader, so another server would report changes sooner. */
  | { readonly kind: "behind" }
  | { readonly kind: "stopping" };

interface Waiter {
  readonly from: number;
  readonly settle: (waited: Waited) => void;
}

/** Watchers with the same interest and the same position. */
interface Group {
  /** The revision from which the earliest watcher would resume after a failure. */
  readonly from: number;
  readonly interest: Interest;
  readonly waiters: Set<Waiter>;
  readonly revisions: number[];
  bytes: number;
  cancelGathering: (() => void) | undefined;
  /** The outcome for all watchers in the group, or undefined while they are still waiting. */
  end: Waited | undefined;
}

export interface ChangeWaitersOptions {
  readonly store: Pick<MvccStore, "revision" | "oldestRevision" | "changes">;
  readonly raft: Pick<Raft, "leader">;
  readonly health: Pick<ServerHealth, "isBehind">;
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  /** An answer is full when its changes have this many bytes. */
  readonly answerBytes: number;
}

/**
 * The watchers that are waiting for changes. They are all up to date, so a change that interests none of them
 * costs nothing, and the watchers of any other change are looked up by its key.
 */
export class ChangeWaiters {
  private readonly options: ChangeWaitersOptions;
  private readonly index = new InterestIndex<Group>();
  private matchesLeft = 0;
  private readonly groups = new Set<Group>();
  /** Groups that have found nothing yet and can still be joined, by interest name. */
  private readonly open = new Map<string, Group>();
  /** Watchers waiting for revisions that this server has not reached. */
  private readonly ahead = new Set<Waiter>();
  /** Groups whose wait has ended, queued to be answered. */
  private readonly leaving: Group[] = [];
  /** Groups whose answer is full, apart from the rest of the current transaction. */
  private full: Group[] = [];
  /** Groups with a match among the changes being scanned. */
  private matched: Group[] = [];
  private answersLeft = ANSWERS_PER_TURN;
  /** The last revision that has been matched against the watchers. */
  private seen: number;
  private oldest: number;
  private ledMs: number;
  private isStopped = false;

  constructor(options: ChangeWaitersOptions) {
    this.options = options;
    this.seen = options.store.revision;
    this.oldest = options.store.oldestRevision;
    this.ledMs = options.clock.nowMs();
  }

  get areAny(): boolean {
    return this.groups.size > 0;
  }

  /**
   * Waits for a change of interest.
   * @param from  the first revision that the watcher has not received
   * @param onGone  registers a listener for the client's disconnection
   */
  wait(
    interest: Interest,
    from: number,
    waitMs: number,
    onGone: (listener: () => void) => () => void,
  ): Promise<Waited> {
    const { revision } = this.options.store;
    if (this.isStopped) return Promise.resolve({ kind: "stopping" });
    if (from <= revision) return Promise.resolve({ kind: "look" });
    return new Promise((resolve) => {
      // Share a wait with identical watches only if this watch starts at the next revision and all changes so far have
      // been matched. During a snapshot installation, the store is ahead of `seen`.
      const group = from === this.seen + 1 && this.seen === revision ? this.join(interest) : undefined;
      const giveUp = (): void => {
        if (group === undefined) {
          this.endAhead(waiter, { kind: "timeIsUp", next: from });
          return;
        }
        group.waiters.delete(waiter);
        if (group.waiters.size === 0) this.remove(group);
        waiter.settle(endFor(group, this.seen));
      };
      const cancelTimer = this.options.clock.after(waitMs, giveUp);
      const forgetCaller = onGone(giveUp);
      const settle = (waited: Waited): void => {
        cancelTimer();
        forgetCaller();
        resolve(waited);
      };
      const waiter: Waiter = { from, settle };
      (group?.waiters ?? this.ahead).add(waiter);
    });
  }

  /** Wakes the watchers of newly applied changes. Call right after applying entries, before the store changes again. */
  applied(): void {
    const { revision, oldestRevision, changes } = this.options.store;
    const first = this.seen + 1;
    if (this.groups.size > 0 && first <= revision) {
      if (first < changes.firstInMemory) this.endAll({ kind: "look" });
      else this.match(first, revision);
    }
    this.seen = revision;
    for (const group of this.matched) this.endWithFound(group);
    this.matched = [];
    if (oldestRevision !== this.oldest) this.endCompacted(oldestRevision);
    this.oldest = oldestRevision;
    for (const waiter of this.ahead) if (waiter.from <= revision + 1) this.endAhead(waiter, { kind: "look" });
  }

  /** Ends all waits if this server stays behind or without a leader, and removes idle interests from the index. */
  poll(nowMs: number): void {
    const { raft, health, electionTimeoutMs } = this.options;
    this.index.poll(nowMs);
    if (raft.leader !== 0) this.ledMs = nowMs;
    else if (nowMs - this.ledMs >= electionTimeoutMs) this.endAll({ kind: "noLeader" });
    if (health.isBehind) this.endAll({ kind: "behind" });
  }

  /** The server is stopping: answers all watchers now, and later ones immediately. */
  stop(): void {
    this.isStopped = true;
    this.endAll({ kind: "stopping" });
  }

  private join(interest: Interest): Group {
    const known = this.open.get(interest.name);
    if (known !== undefined) return known;
    const group: Group = {
      from: this.seen + 1,
      interest,
      waiters: new Set<Waiter>(),
      revisions: [],
      bytes: 0,
      cancelGathering: undefined,
      end: undefined,
    };
    this.open.set(interest.name, group);
    this.groups.add(group);
    this.index.add(interest, group);
    return group;
  }

  /**
   * Hands the changes to the groups that wait for them. If there are too many matches, all watchers search for their
   * changes themselves instead, in later turns, so that they do not delay the log.
   */
  private match(first: number, last: number): void {
    this.matchesLeft = MATCHES_MAX;
    this.options.store.changes.scan(first, last, (change) => {
      this.addToGroups(change);
      return this.matchesLeft > 0;
    });
    if (this.matchesLeft > 0) return;
    this.full = [];
    for (const group of [...this.groups]) this.end(group, { kind: "look" });
  }

  private addToGroups(change: Change): void {
    const { recordRevision: revision, key } = change;
    this.index.forEach(key, (groups) => {
      this.matchesLeft -= Math.max(1, groups.size);
      for (const group of groups) this.addToGroup(group, change);
    });
    if (this.full.length === 0 || !isLast(change)) return;
    for (const group of this.full)
      this.end(group, { kind: "found", found: { revisions: group.revisions, next: revision + 1 } });
    this.full = [];
  }

  private addToGroup(group: Group, change: Change): void {
    const { recordRevision: revision, key, value } = change;
    const { revisions, interest } = group;
    // Record the change only once, even if the key is in several of the group's ranges.
    if (revisions.at(-1) === revision || !interest.wants(change)) return;
    revisions.push(revision);
    group.bytes += key.length + value.length;
    if (revisions.length === 1) this.begin(group);
    if (revisions.length >= KV_EVENTS_MAX || group.bytes >= this.options.answerBytes) this.full.push(group);
  }

  /** Stops new watchers from joining a group once it has found a change, since they start from a later revision. */
  private begin(group: Group): void {
    const { name, gatherMs } = group.interest;
    this.open.delete(name);
    if (gatherMs === 0) this.matched.push(group);
    else group.cancelGathering = this.options.clock.after(gatherMs, () => this.endWithFound(group));
  }

  /** Ends the group's wait if it has found changes. */
  private endWithFound(group: Group): void {
    const { revisions, bytes } = group;
    if (revisions.length > 0)
      this.end(group, { kind: "found", found: { revisions, next: this.seen + 1, bytes } });
  }

  private endCompacted(oldestRevision: number): void {
    for (const group of [...this.groups]) {
      // Report the gathered changes now, before compaction removes them.
      this.endWithFound(group);
      // Give idle watchers a new position, because they could no longer resume from their old one.
      if (group.from <= oldestRevision) this.end(group, { kind: "timeIsUp", next: this.seen + 1 });
    }
  }

  private endAll(waited: Waited): void {
    for (const group of [...this.groups]) {
      this.endWithFound(group);
      this.end(group, waited);
    }
    for (const waiter of this.ahead) this.endAhead(waiter, waited);
  }

  private end(group: Group, waited: Waited): void {
    if (group.end !== undefined) return;
    group.end = waited;
    this.remove(group);
    this.leaving.push(group);
    this.answer();
  }

  private endAhead(waiter: Waiter, waited: Waited): void {
    this.ahead.delete(waiter);
    waiter.settle(waited);
  }

  private remove(group: Group): void {
    const { name } = group.interest;
    if (!this.groups.delete(group)) return;
    group.cancelGathering?.();
    if (this.open.get(name) === group) this.open.delete(name);
    this.index.delete(group.interest, group, this.options.clock.nowMs());
  }

  /** Answers watchers whose groups have ended, as many as fit into this turn. */
  private answer(): void {
    const { clock } = this.options;
    const isFresh = this.answersLeft === ANSWERS_PER_TURN;
    while (this.answersLeft > 0 && this.leaving.length > 0) {
      const { waiters, end } = this.leaving[0]!;
      for (const waiter of waiters) {
        if (this.answersLeft === 0) break;
        this.answersLeft -= 1;
        waiters.delete(waiter);
        waiter.settle(end!);
      }
      if (waiters.size === 0) this.leaving.shift();
    }
    if (!isFresh || this.answersLeft === ANSWERS_PER_TURN) return;
    clock.endOfTurn(() => {
      this.answersLeft = ANSWERS_PER_TURN;
      this.answer();
    });
  }
}

/** The answer for a watcher whose time is up. */
function endFor({ end, revisions }: Group, seen: number): Waited {
  if (end !== undefined) return end;
  if (revisions.length === 0) return { kind: "timeIsUp", next: seen + 1 };
  return { kind: "found", found: { revisions: [...revisions], next: seen + 1 } };
}
