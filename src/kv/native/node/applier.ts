import { EntryKind, type EntryRun, type LogIndex, type Raft } from "../../../raft/index.ts";
import { violated } from "../../platform/invariant.ts";
import type { Clock } from "../../platform/ports.ts";
import { EntriesGoneError } from "../log/errors.ts";
import type { Log } from "../log/log.ts";
import { APPLY_SLICE_BYTES, APPLY_SLICE_MS } from "../policy.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { APPLYING } from "../store/cold/disk-queue.ts";
import { RecordsNeeded } from "../store/cold/records-needed.ts";
import type { Checkpointer } from "./background/checkpointer.ts";
import type { FeatureLevels } from "./feature-levels.ts";
import type { ServerHealth } from "./health/server-health.ts";
import { withFollowingEntries } from "./look-ahead.ts";
import { CompactionPause } from "./space/compaction-pause.ts";
import type { DiskRoom } from "./space/disk-room.ts";
import type { WriteQueue } from "./write-queue.ts";

export interface ApplierParts {
  readonly raft: Raft;
  readonly log: Log;
  readonly machine: StateMachine;
  readonly writes: Pick<WriteQueue, "applied">;
  readonly checkpointer: Checkpointer;
  readonly health: Pick<ServerHealth, "isBacklogFull">;
  readonly room: Pick<DiskRoom, "mayBeTight">;
  readonly levels: Pick<FeatureLevels, "requireKnown">;
  readonly clock: Clock;
  /** Wakes the main loop, which calls `apply` again. */
  readonly wake: () => void;
  /** Called after each slice of entries. */
  readonly onSlice: () => void;
  readonly onFailure: (error: unknown) => void;
}

/**
 * Applies committed entries to the state machine, in slices that hold the event loop only briefly. If the entries or the
 * records that they need are on disk, it continues when they have been read.
 */
export class Applier {
  private readonly parts: ApplierParts;
  private readonly compactionPause: CompactionPause;
  /** The pending disk read of the next entries to apply, or of the records that they need. Otherwise null. */
  private reading: Promise<unknown> | null = null;
  private isPaused = false;
  private isStopped = false;

  constructor(parts: ApplierParts) {
    this.parts = parts;
    this.compactionPause = new CompactionPause(parts);
  }

  /** Whether the next entry waits for a read from the disk. */
  get isReading(): boolean {
    return this.reading !== null;
  }

  /** Applies nothing until `resume`, and abandons a pending read. */
  pause(): void {
    this.isPaused = true;
    this.reading = null;
  }

  resume(): void {
    this.isPaused = false;
  }

  stop(): void {
    this.isStopped = true;
    this.compactionPause.stop();
  }

  /** Applies what is committed, a slice now and the rest in later turns. */
  apply(): void {
    const { log, machine } = this.parts;
    const mustWait = this.isPaused || this.compactionPause.isActive || this.reading !== null;
    const lastIndex = this.lastApplicableIndex();
    if (mustWait || machine.appliedIndex >= lastIndex || this.awaitsCheckpoint) return;
    const entries = log.entriesFrom(machine.appliedIndex + 1, lastIndex, APPLY_SLICE_BYTES);
    if (entries instanceof Promise) void this.applyWhenRead(entries);
    else this.applyEntries(entries);
  }

  /**
   * On a nearly full disk, a follower applies entries only once its own log has stored them and the term. A checkpoint
   * waits for both, and a full log gets space only from a checkpoint, so they would otherwise wait for each other.
   */
  private lastApplicableIndex(): LogIndex {
    const { raft, log, room, machine } = this.parts;
    if (raft.role === "leader" || !room.mayBeTight) return raft.commitIndex;
    return log.isTermDurable ? Math.min(raft.commitIndex, log.durableIndex) : machine.appliedIndex;
  }

  /**
   * Whether the next entries stay on disk until a checkpoint has made room in the backlog. A log is read faster than
   * checkpoints are written, so a long log would otherwise fill the memory. On a full disk, applying continues, because
   * the entries may free space.
   */
  get awaitsCheckpoint(): boolean {
    const { log, machine, health, checkpointer } = this.parts;
    return !log.isCached(machine.appliedIndex + 1) && health.isBacklogFull && checkpointer.shortage === null;
  }

  /** Applies entries once they have been read from disk, unless a snapshot installation has cancelled the read. */
  private async applyWhenRead(reading: Promise<readonly EntryRun[]>): Promise<void> {
    this.reading = reading;
    try {
      const entries = await reading;
      if (this.reading !== reading) return;
      this.reading = null;
      this.applyEntries(entries);
    } catch (error) {
      if (this.reading === reading || !(error instanceof EntriesGoneError)) this.parts.onFailure(error);
    }
  }

  private applyEntries(runs: readonly EntryRun[]): void {
    const needed = this.applyLoaded(runs);
    if (needed !== undefined) this.applyWhenLoaded(runs, needed);
  }

  /** Continues to apply entries once the records have been loaded, unless a snapshot installation has cancelled that. */
  private applyWhenLoaded(runs: readonly EntryRun[], needed: RecordsNeeded): void {
    const { machine, clock } = this.parts;
    const { appliedIndex } = machine;
    const all = withFollowingEntries(needed, runs, machine, clock);
    const loading: Promise<void> = machine.store.cold.resume(APPLYING, all, () => {
      if (this.reading !== loading) return;
      const further = this.applyLoaded(runs);
      // The same entry keeps what has been loaded for it. A later entry starts a new wait, which bounds the memory.
      if (further !== undefined && machine.appliedIndex === appliedIndex) throw further;
      this.reading = null;
    });
    this.reading = loading;
    loading.catch((error: unknown) => this.parts.onFailure(error));
  }

  /** Applies a slice of entries. If an entry has to wait for the disk, it stops there, and returns what is needed. */
  private applyLoaded(runs: readonly EntryRun[]): RecordsNeeded | undefined {
    if (this.isStopped) return undefined;
    let needed: RecordsNeeded | undefined;
    try {
      this.applySlice(runs);
    } catch (error) {
      if (!(error instanceof RecordsNeeded)) throw error;
      needed = error;
    }
    this.parts.onSlice();
    return needed;
  }

  private applySlice(runs: readonly EntryRun[]): void {
    const { raft, machine, writes, levels, clock } = this.parts;
    const endMs = clock.nowMs() + APPLY_SLICE_MS;
    let hasTime = true;
    for (const run of runs) {
      if (run.lastIndex > raft.commitIndex)
        violated("only committed entries are applied", {
          index: run.lastIndex,
          commitIndex: raft.commitIndex,
        });
      for (
        let index = Math.max(run.firstIndex, machine.appliedIndex + 1);
        index <= run.lastIndex && hasTime;
        index++
      ) {
        const outcome = machine.apply(run, index, true);
        if (run.kindAt(index) === EntryKind.LEVEL) levels.requireKnown();
        writes.applied(index, machine.appliedTerm, outcome);
        this.compactionPause.applied();
        hasTime = clock.nowMs() < endMs && !this.compactionPause.isActive;
      }
    }
  }
}
