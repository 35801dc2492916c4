import { EntryRun } from "./entry-run.ts";
import type { PersistBatch } from "./ready.ts";
import type { HardState, LogIndex, LogPosition } from "./types.ts";

/** A batch that was handed out and is not known to be on disk. */
interface PendingBatch {
  readonly id: number;
  /** The last log index that this batch makes durable. It is lowered if a later batch truncates the log. */
  lastIndex: LogIndex;
}

/**
 * Tracks which changes are on disk, and which disk write each outgoing message has to wait for.
 *
 * Changes collect in one batch until `takeBatch`; batches become durable in order. Nothing here waits: a message that
 * depends on a change carries the number of the batch that holds it.
 */
export class Durability {
  private nextId = 1;
  private persistedId = 0;
  private durable: LogIndex;
  private readonly pending: PendingBatch[] = [];
  private unsavedEntries: EntryRun[] = [];
  private unsavedRestart: LogPosition | null = null;
  private hardStateChanged = false;
  private hardStateBatch = 0;
  private entriesBatch = 0;

  /** @param durableIndex  last index of the log that was found on disk */
  constructor(durableIndex: LogIndex) {
    this.durable = durableIndex;
  }

  /** The index up to which the log's current entries are on disk. It decreases if entries are replaced. */
  get durableIndex(): LogIndex {
    return this.durable;
  }

  /** The batch that must be on disk before a message may carry the current term or vote, or 0 if they are durable. */
  get afterHardState(): number {
    return this.hardStateBatch > this.persistedId ? this.hardStateBatch : 0;
  }

  /** The batch that must be on disk before a message may acknowledge the log up to `index`. */
  afterEntries(index: LogIndex): number {
    return index > this.durable ? Math.max(this.entriesBatch, this.afterHardState) : this.afterHardState;
  }

  isPersisted(batchId: number): boolean {
    return batchId <= this.persistedId;
  }

  /** Records that the term or vote has changed, and must be saved with the next batch. */
  changedHardState(): void {
    this.hardStateChanged = true;
    this.hardStateBatch = this.nextId;
  }

  /** Adds entries to the next batch. They replace all existing entries from the index of the first one on. */
  changedEntries(entries: EntryRun): void {
    if (entries.length === 0) return;
    const before = entries.firstIndex - 1;
    this.durable = Math.min(this.durable, before);
    for (const batch of this.pending) batch.lastIndex = Math.min(batch.lastIndex, before);
    const unsaved = this.unsavedEntries;
    while (unsaved.length > 0 && unsaved[unsaved.length - 1]!.lastIndex > before) {
      const run = unsaved.pop()!;
      if (run.firstIndex <= before) unsaved.push(run.slice(run.firstIndex, before));
    }
    unsaved.push(entries);
    this.entriesBatch = this.nextId;
  }

  /**
   * Records that the log was discarded and restarts after `position`. None of it is durable until the next batch is.
   */
  restarted(position: LogPosition): void {
    this.durable = 0;
    for (const batch of this.pending) batch.lastIndex = 0;
    this.unsavedEntries = [];
    this.unsavedRestart = position;
    this.entriesBatch = this.nextId;
  }

  /** All changes since the last call, as one batch; null when there are none. */
  takeBatch(hardState: HardState): PersistBatch | null {
    const entries = EntryRun.join(this.unsavedEntries);
    const restart = this.unsavedRestart;
    if (!this.hardStateChanged && entries.length === 0 && restart === null) return null;
    const id = this.nextId++;
    const lastIndex = entries.length > 0 ? entries.lastIndex : restart?.index;
    if (lastIndex !== undefined) this.pending.push({ id, lastIndex });
    this.unsavedEntries = [];
    this.unsavedRestart = null;
    this.hardStateChanged = false;
    return { id, hardState, restart, entries };
  }

  /** All batches up to `batchId` are on disk. */
  persisted(batchId: number): void {
    this.persistedId = Math.max(this.persistedId, batchId);
    let first = this.pending[0];
    while (first !== undefined && first.id <= batchId) {
      this.durable = Math.max(this.durable, first.lastIndex);
      this.pending.shift();
      first = this.pending[0];
    }
  }
}
