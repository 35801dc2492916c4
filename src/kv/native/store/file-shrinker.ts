import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { BACKGROUND } from "./cold/disk-queue.ts";
import type { RecordCopy, RecordStore, StagedRecord } from "./format/record-store.ts";

/** The maximum number of records, and of bytes, to copy in one step. */
const SLICE_RECORDS = 1000;
const SLICE_BYTES = 1 << 20;

/**
 * Returns unused space in the store's file to the system, by copying the records to a second file that
 * replaces the first. Checkpoints continue meanwhile. Any other write abandons the copy, which is retried
 * later.
 */
export class FileShrinker {
  private readonly records: RecordStore;
  private readonly cold: ColdReads;
  private readonly checkpoints: CheckpointWriter;

  constructor(records: RecordStore, cold: ColdReads, checkpoints: CheckpointWriter) {
    this.records = records;
    this.cold = cold;
    this.checkpoints = checkpoints;
  }

  /** Shrinking is worthwhile, and no snapshot is arriving whose records would have to be copied too. */
  get isDue(): boolean {
    return this.records.isLoose && !this.isReceiving;
  }

  /**
   * Copies the store and replaces its file. Rejects with CheckpointError `ENOSPC` if two files do not fit on the disk.
   * @param pause yields to other work. If it rejects, the original file stays unchanged.
   * @returns false if the copy was abandoned
   */
  async run(pause: () => Promise<void>): Promise<boolean> {
    const { checkpoints } = this;
    const { otherWrites } = checkpoints;
    const copy = await this.records.beginCopy();
    try {
      let copied = 0;
      for (let end = copied; copied < checkpoints.saved.revision;) {
        end = checkpoints.saved.revision;
        copied = await this.copySlice(copy, copied, end);
        await pause();
        if (checkpoints.otherWrites !== otherWrites) break;
      }
      await this.cold.loadStateItems();
      const isDone = await checkpoints.exclusively(async () => {
        if (checkpoints.otherWrites !== otherWrites) return false;
        // Abandon the copy if a snapshot is being received. Its records may have been on their way to disk when the
        // copy started.
        if (this.isReceiving) return false;
        while (copied < checkpoints.saved.revision)
          copied = await this.copySlice(copy, copied, checkpoints.saved.revision);
        await copy.replace();
        return true;
      });
      if (!isDone) await copy.drop();
      return isDone;
    } catch (error) {
      await copy.drop().catch(() => {});
      throw error;
    }
  }

  /** Whether the file contains staged records of a snapshot that has not been installed yet. */
  private get isReceiving(): boolean {
    let isReceiving = false;
    this.records.scan(this.checkpoints.saved.revision + 1, Number.MAX_SAFE_INTEGER - 1, () => {
      isReceiving = true;
      return false;
    });
    return isReceiving;
  }

  /** Returns the revision up to which all records have been copied. */
  private async copySlice(copy: RecordCopy, copied: number, end: number): Promise<number> {
    const slice: StagedRecord[] = [];
    let bytes = 0;
    let isFull = false;
    const take = (revision: number, item: Uint8Array): boolean => {
      slice.push({ revision, item: item.slice() });
      bytes += item.length;
      isFull = slice.length === SLICE_RECORDS || bytes >= SLICE_BYTES;
      return !isFull;
    };
    await this.cold.read(BACKGROUND, () => this.cold.scan((slice.at(-1)?.revision ?? copied) + 1, end, take));
    if (slice.length > 0) await copy.add(slice);
    return isFull ? slice[slice.length - 1]!.revision : end;
  }
}
