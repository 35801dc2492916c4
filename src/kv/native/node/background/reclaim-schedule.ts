import { logFor } from "../../../../base/debug-log.ts";
import { shortageOf } from "../../../../base/shortage.ts";
import type { Clock } from "../../../platform/ports.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import { CleaningPace } from "./cleaning-pace.ts";
import type { ImageKeeper } from "./image-keeper.ts";

const debug = logFor("kv:checkpointer");

/** After the disk was full. */
const CLEAN_RETRY_MS = 1_000;
/** The pause between two slices of a copy that makes the store's file smaller: others need the disk, too. */
const SHRINK_PAUSE_MS = 5;
/** After a copy that was given up. */
const SHRINK_RETRY_MS = 10_000;

export interface ReclaimScheduleParts {
  readonly machine: StateMachine;
  readonly clock: Clock;
  /** The image of the key index from which this server would start. */
  readonly images?: { readonly savedRevision: ImageKeeper["savedRevision"] } | undefined;
  /** All other members have the changes up to here in their checkpoints. Default: nobody knows. */
  readonly savedElsewhere?: () => number;
  /** Memory or disk is full. Default: never. */
  readonly lacksRoom?: () => boolean;
  /** Somebody reads a snapshot, so no record may be removed. */
  readonly isBeingRead: () => boolean;
  /** The disk failed for another reason than being full. */
  readonly onFailure: (error: unknown) => void;
}

/** Something more important is to be done. */
class ShrinkingEndedError extends Error {}

/** Decides when the store reclaims disk space: it cleans and purges between checkpoints, and shrinks beside them. */
export class ReclaimSchedule {
  private readonly parts: ReclaimScheduleParts;
  private readonly mustStop: () => boolean;
  private readonly isCheckpointDue: () => boolean;
  private readonly pace: CleaningPace;
  private cleaning: Promise<void> | null = null;
  /** There was no room for it before. */
  private cleanFromMs = 0;
  /** The store's file is being made smaller, beside checkpoints. */
  private shrinking: Promise<void> | null = null;
  private shrinkFromMs = 0;
  /** Something was removed, so the store's file may have become too large. */
  private mayBeLoose = true;

  /** @param mustStop  the server stops, or a snapshot replaces the store */
  constructor(parts: ReclaimScheduleParts, mustStop: () => boolean, isCheckpointDue: () => boolean) {
    this.parts = parts;
    this.mustStop = mustStop;
    this.isCheckpointDue = isCheckpointDue;
    this.pace = new CleaningPace(parts.machine.store, parts.clock, () => parts.lacksRoom?.() ?? false);
  }

  /** No checkpoint may begin meanwhile. */
  get isCleaning(): boolean {
    return this.cleaning !== null;
  }

  /** To be called when the store may have changed. */
  look(): void {
    this.pace.look();
  }

  /** Begins what is due. Not while it is cleaning, or a checkpoint is under way. */
  consider(): void {
    if (this.hasWork && this.isIdle) {
      this.cleaning = this.clean().finally(() => {
        this.cleaning = null;
      });
    } else if (this.mayShrink()) {
      this.shrinking = this.shrink().finally(() => {
        this.shrinking = null;
        this.shrinkFromMs = this.parts.clock.nowMs() + SHRINK_RETRY_MS;
      });
    }
  }

  /** Resolves when nothing is under way, which is soon once it must stop. */
  async ended(): Promise<void> {
    await this.shrinking;
    await this.cleaning;
  }

  /** Something lies on the disk that nobody can see any more. */
  get hasWork(): boolean {
    const { reclaimer } = this.parts.machine.store;
    return reclaimer.isToBeCleaned || (reclaimer.hasDeleted && reclaimer.isToBePurged(this.knownRevision));
  }

  /**
   * Every member has all changes up to here in a checkpoint, and so has the image from which this server
   * would start.
   */
  private get knownRevision(): number {
    const { savedElsewhere = () => 0, images } = this.parts;
    return Math.min(savedElsewhere(), images?.savedRevision ?? Number.POSITIVE_INFINITY);
  }

  /** Cleaning can wait for everything else. */
  private get isIdle(): boolean {
    const { clock, isBeingRead } = this.parts;
    if (this.mustStop() || this.shrinking !== null) return false;
    if (this.pace.allowed === 0) return false;
    return clock.nowMs() >= this.cleanFromMs && !this.isCheckpointDue() && !isBeingRead();
  }

  private mayShrink(): boolean {
    if (!this.mayBeLoose || this.mustStop() || this.shrinking !== null || this.hasWork) return false;
    if (this.parts.clock.nowMs() < this.shrinkFromMs) return false;
    this.mayBeLoose = this.parts.machine.store.reclaimer.isLoose;
    return this.mayBeLoose;
  }

  private async shrink(): Promise<void> {
    const pause = (): Promise<void> =>
      this.mustStop()
        ? Promise.reject(new ShrinkingEndedError())
        : new Promise((resolve) => {
            this.parts.clock.after(SHRINK_PAUSE_MS, resolve);
          });
    try {
      if (await this.parts.machine.store.reclaimer.shrink(pause)) debug("the store's file was made smaller");
    } catch (error) {
      const isHarmless = error instanceof ShrinkingEndedError || shortageOf(error) !== undefined;
      if (!isHarmless) this.parts.onFailure(error);
    }
  }

  private async clean(): Promise<void> {
    const { reclaimer } = this.parts.machine.store;
    try {
      while (this.hasWork && this.isIdle)
        await (reclaimer.isToBeCleaned
          ? reclaimer.clean(this.pace.take())
          : reclaimer.purge(this.knownRevision));
      this.mayBeLoose = true;
    } catch (error) {
      if (shortageOf(error) === undefined) this.parts.onFailure(error);
      else this.cleanFromMs = this.parts.clock.nowMs() + CLEAN_RETRY_MS;
    }
  }
}
