/**
 * This folder records the time and author of each change, which together are its stamp. Start reading at
 * `Stamps` below. `stamp-clock.ts` decides the times, `stamp-table.ts` stores the stamps, and `stamp-pruner.ts` removes
 * them after a compaction.
 *
 * Stamps are a section of the replicated state, which clients copy into a backup without reading it. Released clients
 * decode the records of a backup, and would report new fields in them as damage.
 */
import type { MvccStore } from "../../store/mvcc-store.ts";
import { StampClock } from "./stamp-clock.ts";
import type { Author, StampGroup } from "./stamp-page.ts";
import { type PruningBudget, StampPruner } from "./stamp-pruner.ts";
import { StampTable } from "./stamp-table.ts";

/** The stamps of all records that can be read. This is replicated state. */
export class Stamps {
  readonly clock: StampClock = new StampClock();
  readonly table: StampTable = new StampTable();
  private readonly pruner = new StampPruner(this.table);

  /** A hash for comparison with other servers. It is 0 until the first stamp. */
  get hash(): number {
    return (this.clock.hash ^ this.table.hash) >>> 0;
  }

  /** Stamps the records from `firstRecord` on, which the current write has just created. */
  record(firstRecord: number, author: Author): void {
    if (this.clock.start !== undefined)
      this.table.append({ firstRecord, timeMs: this.clock.latestMs, author });
  }

  /** Returns the group that contains a record, or undefined if it has no stamp. The record must be readable. */
  groupOf(record: number): StampGroup | undefined {
    const group = this.table.boundary(({ firstRecord }) => firstRecord <= record).before;
    return group && { ...group, timeMs: this.timeOf(group) };
  }

  /**
   * Returns the revision that was current at a time, or undefined if the time is before the first stamp. For a time in
   * compacted history, the result is not exact, but it is less than the oldest readable revision.
   * @param latest  the store's revision
   */
  revisionAt(timeMs: number, latest: number): number | undefined {
    const { start } = this.clock;
    if (start === undefined || timeMs < start.timeMs) return undefined;
    const { after } = this.table.boundary((group) => this.timeOf(group) <= timeMs);
    return after === undefined ? latest : after.firstRecord - 1;
  }

  /** Removes some of the stamps whose records are gone. Call it ten times a second. */
  prune({ reclaimer, changes }: Pick<MvccStore, "reclaimer" | "changes">, budget?: PruningBudget): void {
    this.pruner.step(reclaimer.cleanedRevision, changes, budget);
  }

  private timeOf({ firstRecord, timeMs }: StampGroup): number {
    return this.clock.corrected(firstRecord, timeMs);
  }
}
