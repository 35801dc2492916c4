import { logFor } from "../../base/debug-log.ts";
import type { LogIndex, Raft } from "../../raft/index.ts";
import type { Log } from "../log/log.ts";
import type { Membership } from "../members/membership.ts";
import type { Clock } from "../ports.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { CleaningPace } from "./cleaning-pace.ts";
import type { ImageKeeper } from "./image-keeper.ts";
import { LogWait, WaitEndedError } from "./log-wait.ts";

const debug = logFor("kv:checkpointer");

/**
 * A checkpoint is due when this much was written since the last one, or when the log is too long and cannot
 * be cut …
 */
const DUE_BYTES = 16 << 20;
/**
 * … or this much, while there is history to be cleaned: if one checkpoint followed the other, nothing else
 * would ever be done, and the disk would fill with what was compacted long ago …
 */
const DUE_BESIDE_CLEANING_BYTES = 128 << 20;
/** … or when anything at all was written, and the last checkpoint was this long ago. */
const DUE_MS = 10_000;
/** After the disk was full. */
const RETRY_MS = 1_000;
/** How much is kept in memory when checkpoints cannot be written. Beyond that, writes are refused. */
const UNCHECKPOINTED_LIMIT_BYTES = 256 << 20;
/** The log is cut only if this much of it is not needed any more. */
const CUT_STEP_ENTRIES = 4_096;
/** The pause between two slices of a copy that makes the store's file smaller: others need the disk, too. */
const SHRINK_PAUSE_MS = 5;
/** After a copy that was given up. */
const SHRINK_RETRY_MS = 10_000;
/**
 * How many times longer the log may be for a server that fetches a snapshot. Otherwise that server might need
 * another one at once.
 */
const HELD_TIMES = 4;

export interface CheckpointerParts {
  readonly raft: Pick<Raft, "discardThrough">;
  readonly log: Log;
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly membership: Pick<Membership, "heldIndex">;
  /** Bytes of log that are kept, at most, for members that lack them. */
  readonly logRetainBytes: number;
  /** Up to where members have or fetch a snapshot, and will need the log from there on. */
  readonly source: { heldIndex(): LogIndex };
  /** Keeps the key index on the disk, so that a start is quick. */
  readonly images?: Pick<ImageKeeper, "consider" | "savedRevision"> | undefined;
  /** All other members have the changes up to here in their checkpoints. Default: nobody knows. */
  readonly savedElsewhere?: () => number;
  /** Memory or disk is full. Default: never. */
  readonly lacksRoom?: () => boolean;
  /** Somebody reads a snapshot, so no record may be removed. */
  readonly isBeingRead: () => boolean;
  /** Called with the time that a checkpoint took. Default: nobody is. */
  readonly onDone?: ((ms: number) => void) | undefined;
  /** A checkpoint failed for another reason than a full disk. */
  readonly onFailure: (error: unknown) => void;
}

/** Somebody who needs a checkpoint that holds this entry. */
interface Awaited {
  readonly index: LogIndex;
  readonly settle: (outcome: Reached) => void;
}

/** `late`: there is none yet. `full`: the disk has no room for one. */
export type Reached = "reached" | "late" | "full";

/** Something more important is to be done. */
class ShrinkingEndedError extends Error {}

/**
 * Periodically writes the state machine to disk, then trims the log.
 *
 * The log is authoritative until a checkpoint is durable, so nothing is lost if a checkpoint fails or the
 * server is killed during one. Checkpointed entries are dropped from the log once every member has them on
 * disk. If the log grows too long, entries that a member still lacks are dropped too, and that member gets a
 * snapshot instead.
 */
export class Checkpointer {
  private readonly parts: CheckpointerParts;
  private readonly pace: CleaningPace;
  private readonly logWait: LogWait;
  private checkpointIndex: LogIndex;
  private cutIndex: LogIndex;
  private lastMs: number;
  private running: Promise<void> | null = null;
  private outOfSpace = false;
  /** A snapshot is being installed: until that is over, what is in memory is no state to be kept. */
  private isSuspended = false;
  /** The last checkpoint came as a snapshot. */
  private isForeign = false;
  private awaited: Awaited[] = [];
  private isEnding = false;
  /** There was no room for it before. */
  private cleanFromMs = 0;
  /** The store's file is being made smaller, beside checkpoints. */
  private shrinking: Promise<void> | null = null;
  private shrinkFromMs = 0;
  /** Something was removed, so the store's file may have become too large. */
  private mayBeLoose = true;

  constructor(parts: CheckpointerParts) {
    this.parts = parts;
    this.pace = new CleaningPace(parts.machine.store, parts.clock, () => parts.lacksRoom?.() ?? false);
    this.logWait = new LogWait(parts.log);
    this.checkpointIndex = parts.machine.appliedIndex;
    this.cutIndex = parts.log.firstIndex - 1;
    this.lastMs = parts.clock.nowMs();
  }

  /** The last entry that is in a durable checkpoint. */
  get savedIndex(): LogIndex {
    return this.checkpointIndex;
  }

  get isDiskFull(): boolean {
    return this.outOfSpace;
  }

  /** False: with `bytes` more, too much would be in memory only. */
  hasRoomFor(bytes: number): boolean {
    return this.parts.machine.store.uncheckpointedBytes + bytes < UNCHECKPOINTED_LIMIT_BYTES;
  }

  /**
   * Begins a checkpoint if one is due, cuts the log if there is enough to cut.
   * @param discardIndex  every member has the log on disk up to here
   */
  consider(discardIndex: LogIndex): void {
    if (this.isSuspended) return;
    this.cut(discardIndex);
    this.parts.images?.consider();
    this.pace.look();
    this.logWait.look();
    if (this.running !== null) return;
    if (this.isDue()) this.begin();
    else if (this.hasUpkeep && this.isIdle) this.beginUpkeep();
    else if (this.mayShrink()) this.beginShrinking();
  }

  /**
   * Makes a checkpoint that holds this applied entry, unless there is one, and waits for it, but not for
   * longer than this time.
   */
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
    await this.shrinking;
    await this.running;
  }

  resume(): void {
    this.isSuspended = false;
  }

  /** A snapshot has taken the place of the last checkpoint. */
  restored(appliedIndex: LogIndex): void {
    this.checkpointIndex = appliedIndex;
    this.cutIndex = Math.max(this.cutIndex, this.parts.log.firstIndex - 1);
    this.isForeign = true;
  }

  /** A last checkpoint, so that the next start has nothing to apply. */
  async finish(): Promise<void> {
    this.isEnding = true;
    this.logWait.end();
    await this.shrinking;
    await this.running;
    const isNeeded = !this.isSuspended && this.parts.machine.appliedIndex > this.checkpointIndex;
    if (isNeeded && this.isLogDurable) this.begin();
    await this.running;
  }

  private get isLogDurable(): boolean {
    return this.logWait.isDurable(this.parts.machine.appliedIndex);
  }

  private isDue(): boolean {
    const { machine, clock, log } = this.parts;
    const isNews = machine.appliedIndex > this.checkpointIndex || this.isForeign;
    const mayWait = !log.full && !this.isEnding;
    if (!isNews || !(mayWait || this.isLogDurable)) return false;
    // As long as a snapshot is the last checkpoint, it cannot be told from one that the log has not followed
    // yet.
    if (this.isForeign && !this.outOfSpace) return true;
    const elapsedMs = clock.nowMs() - this.lastMs;
    if (this.outOfSpace) return elapsedMs >= RETRY_MS;
    if (this.awaited.length > 0) return true;
    const dueBytes = machine.store.upkeep.isToBeCleaned ? DUE_BESIDE_CLEANING_BYTES : DUE_BYTES;
    if (machine.store.uncheckpointedBytes >= dueBytes || elapsedMs >= DUE_MS) return true;
    return this.excessIndex() > this.checkpointIndex;
  }

  private begin(): void {
    this.running = this.run().finally(() => {
      this.running = null;
      this.lastMs = this.parts.clock.nowMs();
      this.settleAwaited();
    });
  }

  /** Something lies on the disk that nobody can see any more. */
  get hasUpkeep(): boolean {
    const { upkeep } = this.parts.machine.store;
    return upkeep.isToBeCleaned || (upkeep.hasDeleted && upkeep.isToBePurged(this.knownRevision));
  }

  /**
   * Every member has all changes up to here in a checkpoint, and so has the image from which this server
   * would start.
   */
  private get knownRevision(): number {
    const { savedElsewhere = () => 0, images } = this.parts;
    return Math.min(savedElsewhere(), images?.savedRevision ?? Number.POSITIVE_INFINITY);
  }

  /** Upkeep can wait for everything else. */
  private get isIdle(): boolean {
    const { clock, isBeingRead } = this.parts;
    if (this.isEnding || this.isSuspended || this.isForeign || this.shrinking !== null) return false;
    if (this.pace.allowed === 0) return false;
    return clock.nowMs() >= this.cleanFromMs && !this.isDue() && !isBeingRead();
  }

  private mayShrink(): boolean {
    if (!this.mayBeLoose || this.isEnding || this.isForeign || this.shrinking !== null || this.hasUpkeep)
      return false;
    if (this.parts.clock.nowMs() < this.shrinkFromMs) return false;
    this.mayBeLoose = this.parts.machine.store.upkeep.isLoose;
    return this.mayBeLoose;
  }

  private beginShrinking(): void {
    this.shrinking = this.shrink().finally(() => {
      this.shrinking = null;
      this.shrinkFromMs = this.parts.clock.nowMs() + SHRINK_RETRY_MS;
    });
  }

  private async shrink(): Promise<void> {
    const pause = (): Promise<void> =>
      this.isEnding || this.isSuspended
        ? Promise.reject(new ShrinkingEndedError())
        : new Promise((resolve) => {
            this.parts.clock.after(SHRINK_PAUSE_MS, resolve);
          });
    try {
      if (await this.parts.machine.store.upkeep.shrink(pause)) debug("the store's file was made smaller");
    } catch (error) {
      const isHarmless =
        error instanceof ShrinkingEndedError || (error as NodeJS.ErrnoException).code === "ENOSPC";
      if (!isHarmless) this.parts.onFailure(error);
    }
  }

  private beginUpkeep(): void {
    this.running = this.keepUp().finally(() => {
      this.running = null;
    });
  }

  private async keepUp(): Promise<void> {
    const { upkeep } = this.parts.machine.store;
    try {
      while (this.hasUpkeep && this.isIdle)
        await (upkeep.isToBeCleaned ? upkeep.clean(this.pace.take()) : upkeep.purge(this.knownRevision));
      this.mayBeLoose = true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") this.parts.onFailure(error);
      else this.cleanFromMs = this.parts.clock.nowMs() + RETRY_MS;
    }
  }

  private settleAwaited(): void {
    for (const { index, settle } of [...this.awaited]) {
      if (index <= this.checkpointIndex) settle("reached");
      else if (this.outOfSpace) settle("full");
    }
  }

  private async run(): Promise<void> {
    const { machine, log, clock, onDone } = this.parts;
    const { appliedIndex, appliedTerm, logTimeMs } = machine;
    let beganMs = clock.nowMs();
    const logged = this.logWait.until(appliedIndex)?.then(() => {
      beganMs = clock.nowMs();
    });
    try {
      const position = { logId: log.id, appliedIndex, appliedTerm, logTimeMs, logged };
      await machine.store.checkpoint(position, machine.sections.takeChanges());
      debug("checkpoint at entry %d", appliedIndex);
      onDone?.(clock.nowMs() - beganMs);
      this.checkpointIndex = appliedIndex;
      this.isForeign = false;
      this.outOfSpace = false;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOSPC") this.outOfSpace = true;
      else if (!(error instanceof WaitEndedError)) this.parts.onFailure(error);
    }
  }

  private cut(discardIndex: LogIndex): void {
    const { log, raft, membership } = this.parts;
    const limit = Math.min(this.checkpointIndex, membership.heldIndex);
    const unneeded = Math.min(discardIndex, limit);
    const excess = Math.min(this.excessIndex(), limit);
    if (unneeded < this.cutIndex + CUT_STEP_ENTRIES && excess <= this.cutIndex) return;
    this.cutIndex = Math.max(unneeded, excess);
    raft.discardThrough(this.cutIndex);
    void log.discardThrough(this.cutIndex);
  }

  /** Up to here the log is longer than it is to be, whoever may lack it. */
  private excessIndex(): LogIndex {
    const { log, logRetainBytes, source } = this.parts;
    if (log.sizeBytes <= logRetainBytes) return 0;
    const unheld = Math.min(log.lastIndexBeyond(logRetainBytes), source.heldIndex());
    return Math.max(unheld, log.lastIndexBeyond(HELD_TIMES * logRetainBytes));
  }
}
