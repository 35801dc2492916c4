import { violated } from "../../platform/invariant.ts";
import { RecordChain } from "../../record-format/record-chain.ts";
import { checksumOf } from "../../record-format/record-codec.ts";
import { StoreHash } from "../../record-format/store-hash.ts";
import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { BACKGROUND } from "./cold/disk-queue.ts";
import { StoreDamagedError } from "./format/errors.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { recordOrDamaged } from "./recover-store.ts";

/** Records scanned for one transaction, which takes a few milliseconds. */
const SLICE_RECORDS = 1000;
const SLICE_BYTES = 1 << 20;

interface Slice {
  /** Maps the ref of each scanned key to the revision of its last record in this slice. */
  readonly successors: ReadonlyMap<number, number>;
  /** All records up to this revision have been scanned. */
  readonly cleaned: number;
  readonly chain: RecordChain;
}

/**
 * Removes the records that compaction has made unreadable: those superseded by a later record of the same
 * key, up to the compacted revision. The superseding records are visited in revision order, so progress is
 * always known. Only checkpointed records are visited.
 */
export class HistoryCleaner {
  private readonly records: ColdReads;
  private readonly checkpoints: CheckpointWriter;
  private readonly index: KeyIndex;

  constructor(records: ColdReads, checkpoints: CheckpointWriter, index: KeyIndex) {
    this.records = records;
    this.checkpoints = checkpoints;
    this.index = index;
  }

  /** Whether there are records to scan. Cleaning waits after a snapshot, until its records' size has been counted. */
  get isDue(): boolean {
    return !this.checkpoints.isForeign && this.checkpoints.history.cleaned < this.end;
  }

  /**
   * Scans the next batch of records, and removes the records that they supersede, atomically and durably. Rejects with
   * StoreDamagedError or CheckpointError.
   * @param records the maximum number of records to scan
   * @param mayRemove returns whether records may still be removed, after the scan has waited for the disk
   * @param coldRemovals see `CheckpointWriter.removalsMax`
   * @returns the size of the removed records
   */
  async step(
    records: number = SLICE_RECORDS,
    mayRemove: () => boolean = () => true,
    coldRemovals?: number,
  ): Promise<number> {
    let slice = this.records.read(BACKGROUND, () =>
      this.nextSlice(Math.min(records, SLICE_RECORDS), this.checkpoints.removalsMax(coldRemovals)),
    );
    if (slice instanceof Promise) {
      slice = await slice;
      if (!mayRemove()) return 0;
    }
    const { successors, cleaned, chain } = slice;
    const gaps = { gapsUntil: chain.revision, ...chain.hash.state };
    const { history } = this.checkpoints;
    const replaced = [...successors].flatMap(([ref, revision]) => {
      const older = this.index.replacedIn(ref, history.cleaned, revision);
      assertUnreadable(older, revision, history.compacted);
      return older;
    });
    const removedBytes = await this.checkpoints.clean(replaced, history.gapsUntil, { cleaned, ...gaps });
    for (const [ref, revision] of successors) this.index.forgetBefore(ref, revision);
    return removedBytes;
  }

  private get end(): number {
    const { history, saved } = this.checkpoints;
    return Math.min(history.compacted, saved.revision);
  }

  private nextSlice(limit: number, removalsMax: number): Slice {
    const { records, end } = this;
    const { history } = this.checkpoints;
    const successors = new Map<number, number>();
    const chain = new RecordChain(history, history.gapsUntil, StoreHash.of(history));
    let cleaned = history.cleaned;
    let count = 0;
    let bytes = 0;
    let replacing = 0;
    let isFull = false;
    records.scan(history.cleaned + 1, end, (revision, item) => {
      const { key, keyVersion } = recordOrDamaged(item, records.path, revision);
      if (revision > history.gapsUntil && !chain.add(revision, checksumOf(item)))
        throw new StoreDamagedError(records.path, chain.revision + 1, "the record is missing");
      successors.set(this.index.find(key), revision);
      cleaned = revision;
      count += 1;
      bytes += item.length;
      if (keyVersion !== 1) replacing += 1;
      isFull = count >= limit || bytes >= SLICE_BYTES || replacing >= removalsMax;
      return !isFull;
    });
    return { successors, cleaned: isFull ? cleaned : end, chain };
  }
}

/** Asserts that the records `older` of one key were replaced by the record `successor`, within compacted history. */
function assertUnreadable(older: readonly number[], successor: number, compacted: number): void {
  for (const record of older)
    if (record >= successor || successor > compacted)
      violated("compaction removes no record that can still be read", { record, successor, compacted });
}
