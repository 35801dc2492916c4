import { checksumOf } from "../../record-format/record-codec.ts";
import { mixed } from "../../record-format/store-hash.ts";
import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { StoreDamagedError } from "./format/errors.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { recordOrDamaged } from "./recover-store.ts";

/** The maximum number of records, and of bytes, to read in one step, which takes a millisecond or two. */
const SLICE_RECORDS = 500;
const SLICE_BYTES = 1 << 20;
/** The factor on the read limit for a range that another server chose. This server may have cleaned less of it. */
const PEER_SPAN_FACTOR = 4;

/** A range of revisions to compare. It covers only the records that are still readable after compaction to `oldest`. */
export interface RecordSpan {
  readonly first: number;
  readonly last: number;
  readonly oldest: number;
}

export interface HashedSpan extends RecordSpan {
  readonly hash: number;
}

/**
 * Reads records from the disk, to compare them with the key index and with other servers.
 * It also finds strays: superseded records that cleaning missed, as could happen in release 0.2.0. Nothing reads a
 * stray. But after its key is deleted and purged, an index rebuild or a snapshot would resurrect the key.
 */
export class RecordCheck {
  /** The revisions of the superseded records that cleaning has missed. */
  readonly strays: Set<number> = new Set();
  private readonly records: ColdReads;
  private readonly checkpoints: CheckpointWriter;
  private readonly index: KeyIndex;

  constructor(records: ColdReads, checkpoints: CheckpointWriter, index: KeyIndex) {
    this.records = records;
    this.checkpoints = checkpoints;
    this.index = index;
  }

  /**
   * Verifies and hashes the first records of a range, and returns the part that it covered. The range must be both
   * checkpointed and indexed.
   * @param times the maximum number of slices to read
   * @throws StoreDamagedError
   */
  beginningOf(span: RecordSpan, times: number = 1): HashedSpan {
    const { records, index } = this;
    const { oldest } = span;
    let { last } = span;
    let hash = 0;
    let count = 0;
    let bytes = 0;
    const check = (revision: number, item: Uint8Array): boolean => {
      const ref = index.find(recordOrDamaged(item, records.path, revision).key);
      this.requireKnown(ref, revision);
      if (revision > oldest || index.valueAt(ref, oldest) === revision) hash = mixed(hash, checksumOf(item));
      count += 1;
      bytes += item.length;
      if (count < times * SLICE_RECORDS && bytes < times * SLICE_BYTES) return true;
      last = revision;
      return false;
    };
    records.scan(span.first, last, check, times * SLICE_RECORDS);
    return { ...span, last, hash: hash >>> 0 };
  }

  /**
   * Returns the hash of a range that another server chose, or undefined if it is too large to read in one step.
   * @throws StoreDamagedError
   */
  hashOf(span: RecordSpan): number | undefined {
    const { last, hash } = this.beginningOf(span, PEER_SPAN_FACTOR);
    return last === span.last ? hash : undefined;
  }

  private requireKnown(ref: number, revision: number): void {
    const { cleaned, purgedUntil } = this.checkpoints.history;
    const known = Math.abs(this.index.changeAt(ref, Math.max(revision, cleaned)));
    if (known === revision) return;
    if (known > revision || (known === 0 && revision <= Math.min(cleaned, purgedUntil)))
      this.strays.add(revision);
    else throw new StoreDamagedError(this.records.path, revision, "the record is missing from the key index");
  }
}
