import { type CachedChange, sizeOf } from "./cached-pairs.ts";

/** Beyond this size, a backlog merges new revisions into its last batch. */
const UNMERGED_MAX_BYTES = 4 << 20;
/** An estimate of the memory that a change needs besides its key and value. */
const CHANGE_OVERHEAD_BYTES = 512;

interface Batch {
  revision: number;
  readonly changes: Map<string, CachedChange>;
  /** The batch's share of the backlog's size. */
  bytes: number;
}

/** The changes of a cache that one consumer has not yet received. */
export class ChangeBacklog {
  private readonly batches: Batch[] = [];
  private bytes = 0;

  add(revision: number, changes: readonly CachedChange[]): void {
    if (this.bytes < UNMERGED_MAX_BYTES) this.batches.push({ revision, changes: new Map(), bytes: 0 });
    const batch = this.batches.at(-1)!;
    batch.revision = revision;
    for (const change of changes) {
      const { key } = change.pair;
      const { isNew } = batch.changes.get(key) ?? change;
      // Forget a key that the consumer has never seen. Otherwise, short-lived keys would accumulate.
      if (isNew && change.kind === "delete") batch.changes.delete(key);
      else batch.changes.set(key, { ...change, isNew });
      const bytes = sizeOf(change.pair) + CHANGE_OVERHEAD_BYTES;
      batch.bytes += bytes;
      this.bytes += bytes;
    }
  }

  take(): Batch | undefined {
    const batch = this.batches.shift();
    this.bytes -= batch?.bytes ?? 0;
    return batch;
  }
}
