/**
 * A server's background work: checkpoints, compaction, lease expiry, reclaiming disk space, and integrity checks. Start
 * reading at `Checkpointer` below, then `housekeeper.ts` and `self-checks.ts`.
 */

import { logFor } from "../../../../base/debug-log.ts";
import { type Shortage, shortageOf } from "../../../../base/shortage.ts";
import type { LogIndex, Raft } from "../../../../raft/index.ts";
import { violated } from "../../../platform/invariant.ts";
import { shortenedAtRandom } from "../../../platform/jitter.ts";
import type { Random } from "../../../platform/ports.ts";
import type { Log } from "../../log/log.ts";
import type { Membership } from "../../members/membership.ts";
import {
  CHECKPOINT_BACKLOG_SHARE,
  CHECKPOINT_DUE_BYTES,
  CHECKPOINT_DUE_MS,
  CHECKPOINT_JITTER,
  CHECKPOINT_RETRY_MS,
  CHECKPOINT_STEADY_BYTES,
  CHECKPOINT_STEADY_MS,
  DISCARD_STEP_ENTRIES,
  LOG_GROWTH,
} from "../../policy.ts";
import type { DiskRoom } from "../space/disk-room.ts";
import type { ImageKeeper } from "./image-keeper.ts";
import { LogWait, WaitEndedError } from "./log-wait.ts";
import { ReclaimSchedule, type ReclaimScheduleParts } from "./reclaim-schedule.ts";

const debug = logFor("kv:checkpointer");

export interface CheckpointerParts extends ReclaimScheduleParts {
  readonly raft: Pick<Raft, "discardThrough">;
  readonly log: Log;
  readonly random: Pick<Random, "identifier">;
  readonly membership: Pick<Membership, "retainedIndex">;
  /** Bytes of log that are kept, at most, for members that lack them. */
  readonly logRetainBytes: number;
  /** The limit for changes that no checkpoint has written yet. */
  readonly backlogLimitBytes: () => number;
  /** Reports the index after which members that are fetching a snapshot will need the log. */
  readonly source: { retainedIndex(): LogIndex };
  /** Frees unused snapshots, each of which holds a copy of all sessions and leases. */
  readonly closeIdleSnapshots: () => void;
  /** Reports whether disk space will soon run out. */
  readonly room: Pick<DiskRoom, "isTight">;
  /** Called with the duration of each completed checkpoint. */
  readonly onDone: (ms: number) => void;
  /** Keeps the key index on the disk, so that a start is quick. */
  readonly images: Pick<ImageKeeper, "poll" | "savedRevision">;
}

/** A caller that is waiting for a checkpoint that includes the entry at `index`. */
interface Awaited {
  readonly index: LogIndex;
  readonly settle: (outcome: Reached) => void;
}

/** The outcome of waiting for a checkpoint. `late` means that the wait timed out, and `full` that the disk is full. */
export type Reached = "reached" | "late" | "full";

/**
 * Periodically writes the state machine to disk, then trims the log.
 *
 * The log is authoritative until a checkpoint is durable, so nothing is lost if a checkpoint fails or the
 * server is killed during one. Checkpointed entries are dropped from the log once every member has them on
 * disk. If the log grows too long, entries that a member still lacks are dropped too, and that member gets a
 * snapshot instead.
 */
export class Checkpointer {
  /** Reclaims disk space in the time between checkpoints. */
  readonly reclaiming: ReclaimSchedule;
  private readonly parts: CheckpointerParts;
  private readonly logWait: LogWait;
  private checkpointIndex: LogIndex;
  private discardedIndex: LogIndex;
  private lastMs: number;
  /** The share of the usual times and sizes at which the next checkpoint is due. See `CHECKPOINT_JITTER`. */
  private dueShare: number;
  private running: Promise<void> | null = null;
  private lack: Shortage | null = null;
  /** Whether a snapshot is being installed. The state in memory must not be checkpointed until that is done. */
  private isSuspended = false;
  /** Whether the last checkpoint is a snapshot received from another server. */
  private isFromSnapshot = false;
  private awaited: Awaited[] = [];
  private isEnding = false;

  constructor(parts: CheckpointerParts) {
    this.parts = parts;
    const mustStop = (): boolean => this.isEnding || this.isSuspended || this.isFromSnapshot;
    this.reclaiming = new ReclaimSchedule(parts, mustStop, () => this.isDue());
    this.logWait = new LogWait(parts.log);
    this.checkpointIndex = parts.machine.appliedIndex;
    this.discardedIndex = parts.log.firstIndex - 1;
    this.lastMs = parts.clock.nowMs();
    this.dueShare = shortenedAtRandom(parts.random, CHECKPOINT_JITTER);
  }

  /** The last entry that is in a durable checkpoint. */
  get savedIndex(): LogIndex {
    return this.checkpointIndex;
  }

  /** The shortage that made the last checkpoint fail, or null if it succeeded. */
  get shortage(): Shortage | null {
    return this.lack;
  }

  /**
   * Begins a checkpoint if one is due, and discards the start of the log if enough of it is unneeded.
   * @param discardIndex  every member has the log on disk up to here
   */
  poll(discardIndex: LogIndex): void {
    if (this.isSuspended) return;
    this.discard(discardIndex);
    this.parts.closeIdleSnapshots();
    this.parts.images.poll();
    this.reclaiming.updateDebt();
    this.logWait.noteApplied(this.parts.machine.appliedIndex);
    this.logWait.poll();
    if (this.running !== null || this.reclaiming.isCleaning) return;
    if (this.isDue()) this.begin();
    else this.reclaiming.poll();
  }

  /** Requests a checkpoint that includes the applied entry `index`, and waits for it for at most `timeoutMs`. */
  reach(index: LogIndex, timeoutMs: number): Promise<Reached> {
    if (this.checkpointIndex >= index) return Promise.resolve("reached");
    return new Promise((resolve) => {
      const cancel = this.parts.clock.after(timeoutMs, () => settle("late"));
      const settle = (outcome: Reached): void => {
        cancel();
        this.awaited = this.awaited.filter((one) => one !== waiting);
        resolve(outcome);
      };
      const waiting = { index, settle };
      this.awaited.push(waiting);
    });
  }

  /** Resolves when no checkpoint is under way. None is begun before `resume`. */
  async suspend(): Promise<void> {
    this.isSuspended = true;
    this.logWait.end();
    await this.reclaiming.ended();
    await this.running;
  }

  resume(): void {
    this.isSuspended = false;
  }

  /** Records that an installed snapshot has replaced the last checkpoint. */
  restored(appliedIndex: LogIndex): void {
    this.checkpointIndex = appliedIndex;
    this.discardedIndex = Math.max(this.discardedIndex, this.parts.log.firstIndex - 1);
    this.isFromSnapshot = true;
  }

  /** Writes a final checkpoint at shutdown, so that the next start has no entries to apply. */
  async finish(): Promise<void> {
    this.isEnding = true;
    this.logWait.end();
    await this.reclaiming.ended();
    await this.running;
    const isNeeded = !this.isSuspended && this.parts.machine.appliedIndex > this.checkpointIndex;
    if (isNeeded && this.isLogDurable && this.areMembersSaved) this.begin();
    await this.running;
  }

  private get isLogDurable(): boolean {
    return this.logWait.isDurable(this.parts.machine.appliedIndex);
  }

  /**
   * A checkpoint must not pass a change of the members that only the log has. If that part of the log were lost, it would
   * look discarded, and the server would start with the old members.
   */
  private get areMembersSaved(): boolean {
    return this.parts.membership.retainedIndex === Number.POSITIVE_INFINITY;
  }

  private isDue(): boolean {
    const { machine, clock, log } = this.parts;
    const hasChanges = machine.appliedIndex > this.checkpointIndex || this.isFromSnapshot;
    if (!hasChanges || !this.areMembersSaved) return false;
    const mayWait = !log.full && !this.isEnding;
    if (!(mayWait || this.isLogDurable)) return false;
    // Checkpoint soon after a snapshot. Until then, a restart cannot tell whether the log has already been reset to the
    // snapshot's position.
    if (this.isFromSnapshot && this.lack === null) return true;
    const elapsedMs = clock.nowMs() - this.lastMs;
    if (this.lack !== null) return elapsedMs >= CHECKPOINT_RETRY_MS;
    if (this.awaited.length > 0) return true;
    return this.isRoutinelyDue(elapsedMs) || this.excessIndex() > this.checkpointIndex;
  }

  private isRoutinelyDue(elapsedMs: number): boolean {
    const { reclaiming, dueShare } = this;
    const { store } = this.parts.machine;
    if (elapsedMs >= dueShare * CHECKPOINT_DUE_MS) return true;
    const hasRested = elapsedMs >= dueShare * CHECKPOINT_STEADY_MS;
    // History can be removed only after a checkpoint has recorded its compaction.
    if (store.hasUnsavedCompaction && !reclaiming.hasWork && (hasRested || reclaiming.isUrgent)) return true;
    const usualBytes = hasRested ? CHECKPOINT_STEADY_BYTES : dueShare * CHECKPOINT_DUE_BYTES;
    const mostBytes = CHECKPOINT_BACKLOG_SHARE * this.parts.backlogLimitBytes();
    const dueBytes = reclaiming.debt.needsFullSpeed ? mostBytes : Math.min(usualBytes, mostBytes);
    return store.uncheckpointedBytes >= dueBytes;
  }

  private begin(): void {
    this.running = this.run().finally(() => {
      this.running = null;
      this.lastMs = this.parts.clock.nowMs();
      this.dueShare = shortenedAtRandom(this.parts.random, CHECKPOINT_JITTER);
      this.settleAwaited();
    });
  }

  private settleAwaited(): void {
    for (const { index, settle } of [...this.awaited]) {
      if (index <= this.checkpointIndex) settle("reached");
      else if (this.lack !== null) settle("full");
    }
  }

  private async run(): Promise<void> {
    const { machine, log, clock, onDone } = this.parts;
    const { appliedIndex, appliedTerm, logTimeMs } = machine;
    let beganMs = clock.nowMs();
    const logged = this.logWait.until(appliedIndex)?.then(() => {
      beganMs = clock.nowMs();
      this.assertLogged(appliedIndex);
    });
    try {
      if (logged === undefined) this.assertLogged(appliedIndex);
      const position = { logId: log.id, appliedIndex, appliedTerm, logTimeMs, logged };
      await machine.store.checkpoint(position, machine.sections.takeChanges());
      debug("checkpoint at entry %d", appliedIndex);
      onDone(clock.nowMs() - beganMs);
      this.checkpointIndex = appliedIndex;
      this.isFromSnapshot = false;
      this.lack = null;
    } catch (error) {
      const shortage = shortageOf(error);
      if (shortage !== undefined) this.lack = shortage;
      else if (!(error instanceof WaitEndedError)) this.parts.onFailure(error);
    }
  }

  private assertLogged(appliedIndex: LogIndex): void {
    const { durableIndex } = this.parts.log;
    if (appliedIndex > durableIndex)
      violated("a checkpoint contains only entries that are durable in the log", {
        appliedIndex,
        durableIndex,
      });
  }

  private discard(discardIndex: LogIndex): void {
    const { log, raft, machine, membership, room } = this.parts;
    const limit = Math.min(this.checkpointIndex, membership.retainedIndex);
    const unneeded = Math.min(discardIndex, limit);
    const excess = Math.min(this.excessIndex(), limit);
    const isTight = log.full || this.lack !== null || room.isTight;
    // A segment is freed early so that its file can be reused. A complete log is not trimmed for that reason, because a
    // salvage can rebuild a lost store from it.
    const freesFile = log.firstIndex > 1 && log.hasSegmentThrough(unneeded);
    const stepEntries = isTight || freesFile ? 1 : DISCARD_STEP_ENTRIES;
    if (unneeded < this.discardedIndex + stepEntries && excess <= this.discardedIndex) return;
    this.discardedIndex = Math.max(unneeded, excess);
    const { savedIndex } = machine.store;
    if (this.discardedIndex > savedIndex)
      violated("a checkpoint covers every discarded entry", {
        discardIndex: this.discardedIndex,
        savedIndex,
      });
    raft.discardThrough(this.discardedIndex);
    void log.discardThrough(this.discardedIndex, !isTight);
  }

  /**
   * Returns the index through which the log must be trimmed to fit its size limit, even if members lack the entries.
   */
  private excessIndex(): LogIndex {
    const { log, logRetainBytes, source } = this.parts;
    if (log.sizeBytes <= logRetainBytes) return 0;
    const unretained = Math.min(log.lastIndexBeyond(logRetainBytes), source.retainedIndex());
    return Math.max(unretained, log.lastIndexBeyond(LOG_GROWTH * logRetainBytes));
  }
}
