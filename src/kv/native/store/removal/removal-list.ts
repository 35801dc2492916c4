import { checksumOf } from "../../../record-format/record-codec.ts";
import { REMOVAL_LIST_RECORDS, REMOVAL_STEP_BYTES, REMOVAL_STEP_RECORDS } from "../../policy.ts";
import type { Removal } from "../checkpoint-writer.ts";
import type { ColdReads } from "../cold/cold-reads.ts";
import { StoreDamagedError } from "../format/errors.ts";
import { requireRecord } from "../recover-store.ts";
import { RevisionHeap } from "./revision-heap.ts";

/** The oldest records of a list, which one commit removes. */
export interface RemovalBatch extends Removal {
  /** The oldest revision that remains on the list afterwards, or infinity if the batch is the last. */
  readonly next: number;
}

/** The records that a pass removes. They are all added first, in any order, and are then read in the order of the file. */
export class RemovalList {
  private readonly records: ColdReads;
  private readonly missingUntil: number;
  private readonly heap = new RevisionHeap();
  /** The oldest revisions, in order. They have left the heap. */
  private oldest: number[] = [];

  /** @param missingUntil records up to this revision may already have been removed */
  constructor(records: ColdReads, missingUntil: number) {
    this.records = records;
    this.missingUntil = missingUntil;
  }

  get isEmpty(): boolean {
    return this.heap.size + this.oldest.length === 0;
  }

  get isFull(): boolean {
    return this.heap.size >= REMOVAL_LIST_RECORDS;
  }

  get memoryBytes(): number {
    return this.heap.size * Float64Array.BYTES_PER_ELEMENT;
  }

  add(revision: number): void {
    this.heap.add(revision);
  }

  /**
   * Reads and verifies the oldest records. They stay on the list until `drop`. Rejects with StoreDamagedError.
   * @param scale see `StepTerms`
   * @param accept returns whether a record is to be removed. The item is valid only during that call.
   */
  async nextBatch(
    scale: number,
    accept: (revision: number, item: Uint8Array) => boolean,
  ): Promise<RemovalBatch> {
    const { records, heap, oldest } = this;
    const recordsMax = scale * REMOVAL_STEP_RECORDS;
    const bytesMax = scale * REMOVAL_STEP_BYTES;
    while (oldest.length < recordsMax && heap.size > 0) oldest.push(heap.take());
    const loaded = await records.loadForRemoval(oldest.slice(0, recordsMax), bytesMax);
    const removed: number[] = [];
    let removedXor = 0;
    let removedBytes = 0;
    let count = 0;
    for (; count < loaded && removedBytes < bytesMax; count++) {
      const revision = oldest[count]!;
      const item = records.view(revision);
      if (item === undefined && revision > this.missingUntil)
        throw new StoreDamagedError(records.path, revision, "the record is missing");
      if (item === undefined) continue;
      requireRecord(item, records.path, revision);
      if (!accept(revision, item)) continue;
      removed.push(revision);
      removedXor ^= checksumOf(item);
      removedBytes += item.length;
    }
    const next = oldest[count] ?? heap.lowest ?? Number.POSITIVE_INFINITY;
    return { removed, removedXor, removedBytes, next };
  }

  /** Takes a batch off the list, after it has been committed. */
  drop({ next }: RemovalBatch): void {
    this.oldest = this.oldest.filter((revision) => revision >= next);
  }
}
