import { logFor } from "../../../../base/debug-log.ts";
import { shortageOf } from "../../../../base/shortage.ts";
import { KV_HISTORY_BYTES } from "../../../gen/kv.ts";
import type { Clock } from "../../../platform/ports.ts";
import { endOfTurn, sleep } from "../../../platform/sleep.ts";
import { REMOVAL_BRISK_TIME_SHARE, REMOVAL_URGENT_SCALE } from "../../policy.ts";
import { limitOf } from "../../state/limits.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import { historyLimitBytes } from "./history-budget.ts";
import { HistoryDebt } from "./history-debt.ts";
import type { ImageKeeper } from "./image-keeper.ts";

const debug = logFor("kv:checkpointer");

/** How long to wait before removing history again, after that failed on a full disk. */
const CLEAN_RETRY_MS = 1_000;
/** The longest rest between two steps of the removal. */
const REST_MS_MAX = 200;
/** A server that has been unused for this long needs no rest. */
const UNUSED_MS = 1_000;
/** The pause between two slices of a copy that makes the store's file smaller: others need the disk, too. */
const SHRINK_PAUSE_MS = 5;
/** How long shrinking waits after an earlier attempt, and after the removal of history was overdue. */
const SHRINK_RETRY_MS = 10_000;

export interface ReclaimScheduleParts {
  readonly machine: StateMachine;
  readonly clock: Clock;
  /** The image of the key index from which this server would start. */
  readonly images: Pick<ImageKeeper, "savedRevision">;
  /** Returns the highest revision that all other members have checkpointed. */
  readonly savedElsewhere: () => number;
  /** Whether the memory or the disk is full. */
  readonly lacksRoom: () => boolean;
  /** Returns the number of reads that clients have made. */
  readonly readCount: () => number;
  /** Whether a snapshot is being read, in which case no record may be removed. */
  readonly isBeingRead: () => boolean;
  /** Called when throttled writes may be able to continue. */
  readonly wake: () => void;
  /** The disk failed for another reason than being full. */
  readonly onFailure: (error: unknown) => void;
}

/** Aborts the shrinking of the store's file. It is tried again later. */
class ShrinkingEndedError extends Error {}

/**
 * Decides when the store reclaims disk space. Cleaning (removing compacted history) and purging (removing tombstones)
 * run between checkpoints. Shrinking the file runs concurrently with them.
 */
export class ReclaimSchedule {
  readonly debt: HistoryDebt;
  private readonly parts: ReclaimScheduleParts;
  private readonly mustStop: () => boolean;
  private readonly isCheckpointDue: () => boolean;
  /** When the last step of the removal ended, how long it took, and whether it only planned. */
  private lastStep = { endMs: Number.NEGATIVE_INFINITY, tookMs: 0, wasPlanning: false };
  /** The number of reads and changes so far, and when it was last seen to rise. */
  private useCount = 0;
  private usedMs = Number.NEGATIVE_INFINITY;
  private cleaning: Promise<void> | null = null;
  /** The earliest time at which to retry cleaning, after it failed on a full disk. */
  private cleanFromMs = 0;
  /** The running task that shrinks the store's file, or null. Checkpoints continue meanwhile. */
  private shrinking: Promise<void> | null = null;
  private shrinkFromMs = 0;
  /** Something was removed, so the store's file may have become too large. */
  private mayBeLoose = true;

  /** @param mustStop  the server stops, or a snapshot replaces the store */
  constructor(parts: ReclaimScheduleParts, mustStop: () => boolean, isCheckpointDue: () => boolean) {
    this.parts = parts;
    this.mustStop = mustStop;
    this.isCheckpointDue = isCheckpointDue;
    const { machine } = parts;
    this.debt = new HistoryDebt({
      store: machine.store,
      historyLimitBytes: () => historyLimitBytes(machine),
    });
  }

  /** Whether records are being removed. No checkpoint may begin meanwhile. */
  get isCleaning(): boolean {
    return this.cleaning !== null;
  }

  /** How many bytes of writes a leader may have in progress. A checkpoint can take long, so single writes pass it. */
  get writableBytes(): number {
    const { roomBytes } = this.debt;
    return this.isCleaning ? roomBytes : Math.max(1, roomBytes);
  }

  /** Whether the removal should be fast, rather than easy on the latency of clients. */
  get isUrgent(): boolean {
    return this.debt.isHigh || this.parts.lacksRoom() || this.isUnused();
  }

  /** Call whenever the store may have changed. */
  updateDebt(): void {
    this.debt.update(this.hasWork);
  }

  /** Starts cleaning or shrinking if either is due. Call it after `updateDebt`, but not during cleaning or a checkpoint. */
  poll(): void {
    if (this.debt.hasWork && this.isIdle) {
      this.cleaning = this.clean().finally(() => {
        this.cleaning = null;
      });
      return;
    }
    this.debt.releaseWriters();
    if (this.mayShrink()) {
      this.shrinking = this.shrink().finally(() => {
        this.shrinking = null;
        this.shrinkFromMs = this.parts.clock.nowMs() + SHRINK_RETRY_MS;
      });
    }
  }

  /** Resolves when cleaning and shrinking have ended, which happens soon after `mustStop` becomes true. */
  async ended(): Promise<void> {
    await this.shrinking;
    await this.cleaning;
  }

  /** Whether the disk holds compacted history or tombstones that can be removed. */
  get hasWork(): boolean {
    return this.parts.machine.store.reclaimer.isToBeCleaned || this.isToBePurged;
  }

  private get isToBePurged(): boolean {
    const { reclaimer } = this.parts.machine.store;
    return reclaimer.hasDeleted && reclaimer.isToBePurged(this.knownRevision);
  }

  /**
   * The revision up to which tombstones may be purged. Every member's checkpoint has reached it, and so has this
   * server's saved key index.
   */
  private get knownRevision(): number {
    const { savedElsewhere, images } = this.parts;
    return Math.min(savedElsewhere(), images.savedRevision);
  }

  /** Whether cleaning may run now. All other work has priority over it. */
  private get isIdle(): boolean {
    if (this.shrinking !== null || this.mustRest()) return false;
    return this.parts.clock.nowMs() >= this.cleanFromMs && !this.isCheckpointDue() && this.mayRemove;
  }

  /** Unlike the other conditions of `isIdle`, this must still hold when a step has loaded its records. */
  private get mayRemove(): boolean {
    const { machine, isBeingRead } = this.parts;
    return !this.mustStop() && !isBeingRead() && !machine.store.pastReaders.needCompactedHistory;
  }

  private mayShrink(): boolean {
    if (!this.mayBeLoose || this.mustStop() || this.shrinking !== null || this.hasWork) return false;
    if (this.parts.clock.nowMs() < this.shrinkFromMs) return false;
    this.mayBeLoose = this.parts.machine.store.reclaimer.isLoose;
    return this.mayBeLoose;
  }

  /**
   * No history is removed during the copy, which must also catch up with the writers. It is given up once they have added
   * as much history as the compacted store may hold in all, because it might never end.
   */
  private async shrink(): Promise<void> {
    const { machine, clock } = this.parts;
    const { store } = machine;
    const historyBytesMax = store.historyBytes + store.liveBytes + limitOf(machine, KV_HISTORY_BYTES);
    const pause = async (): Promise<void> => {
      if (this.mustStop() || store.historyBytes > historyBytesMax) throw new ShrinkingEndedError();
      await sleep(clock, SHRINK_PAUSE_MS);
    };
    try {
      if (await store.reclaimer.shrink(pause)) debug("the store's file was made smaller");
    } catch (error) {
      const isHarmless = error instanceof ShrinkingEndedError || shortageOf(error) !== undefined;
      if (!isHarmless) this.parts.onFailure(error);
    }
  }

  /** Returns whether the removal has used up its share of the time. */
  private mustRest(): boolean {
    const { machine, clock } = this.parts;
    const { endMs, tookMs, wasPlanning } = this.lastStep;
    const isBrisk = wasPlanning || machine.store.compactedBytes > machine.store.historyBytes / 2;
    const timeShare = Math.max(this.debt.timeShare, isBrisk ? REMOVAL_BRISK_TIME_SHARE : 0);
    const restMs = Math.min(tookMs / timeShare - tookMs, REST_MS_MAX);
    return !this.isUrgent && clock.nowMs() < endMs + restMs;
  }

  private isUnused(): boolean {
    const { machine, clock, readCount } = this.parts;
    const nowMs = clock.nowMs();
    const useCount = machine.revision + readCount();
    if (useCount !== this.useCount) this.usedMs = nowMs;
    this.useCount = useCount;
    return nowMs >= this.usedMs + UNUSED_MS;
  }

  /** Cleans or purges. They take turns by passes, so that a continuous cleaning cannot keep deleted keys in memory. */
  private async step(): Promise<void> {
    const { debt } = this;
    const { machine, clock, wake } = this.parts;
    const { reclaimer } = machine.store;
    const terms = { scale: this.isUrgent ? REMOVAL_URGENT_SCALE : 1, mayRemove: () => this.mayRemove };
    const beganMs = clock.nowMs();
    const result =
      this.isToBePurged && !reclaimer.cleansFirst
        ? await reclaimer.purge(this.knownRevision, terms)
        : await reclaimer.clean(terms);
    const endMs = clock.nowMs();
    const wasPlanning = result.removedBytes === 0;
    this.lastStep = { endMs, tookMs: endMs - beganMs, wasPlanning };
    if (debt.needsFullSpeed) this.shrinkFromMs = endMs + SHRINK_RETRY_MS;
    debt.noteStep(result);
    // A step that has only planned may not have yielded to the event loop.
    if (wasPlanning) await endOfTurn(clock);
    wake();
  }

  private async clean(): Promise<void> {
    const { clock } = this.parts;
    try {
      do await this.step();
      while (this.hasWork && this.isIdle);
      this.mayBeLoose = true;
    } catch (error) {
      if (shortageOf(error) === undefined) this.parts.onFailure(error);
      else this.cleanFromMs = clock.nowMs() + CLEAN_RETRY_MS;
    }
  }
}
