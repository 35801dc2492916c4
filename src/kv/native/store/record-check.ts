import type { CheckpointWriter } from "./checkpoint-writer.ts";
import { StoreDamagedError } from "./format/errors.ts";
import { checksumOf } from "./format/record-codec.ts";
import type { RecordStore } from "./format/record-store.ts";
import { mixed } from "./format/store-hash.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { recordOrDamaged } from "./recover-store.ts";

/** Read in one go, which takes a millisecond or two. */
const SLICE_RECORDS = 500;
const SLICE_BYTES = 1 << 20;
/** Another server may have this many times more in the same span, since it has cleaned less. */
const OTHERS_TIMES = 4;

/** The records from `first` to `last`, as far as they can be read in a store that is compacted up to `oldest`. */
export interface RecordSpan {
  readonly first: number;
  readonly last: number;
  readonly oldest: number;
}

export interface HashedSpan extends RecordSpan {
  readonly hash: number;
}

/**
 * Reads records from the disk, to compare them with the key index and with other servers. It finds *strays*:
 * records that cleaning has passed over, as it could in release 0.2.0. Nothing reads them, but once their key
 * is deleted and purged, a start without an image, or a snapshot, would bring it back.
 */
export class RecordCheck {
  /** Their revisions. */
  readonly strays: Set<number> = new Set();
  private readonly records: RecordStore;
  private readonly checkpoints: CheckpointWriter;
  private readonly index: KeyIndex;

  constructor(records: RecordStore, checkpoints: CheckpointWriter, index: KeyIndex) {
    this.records = records;
    this.checkpoints = checkpoints;
    this.index = index;
  }

  /**
   * The beginning of a span whose records are in a checkpoint and in the index.
   * @param times  how many slices to read at most
   * @throws StoreDamagedError
   */
  beginningOf(span: RecordSpan, times: number = 1): HashedSpan {
    const { records, index } = this;
    const { oldest } = span;
    let { last } = span;
    let hash = 0;
    let count = 0;
    let bytes = 0;
    records.scan(span.first, last, (revision, item) => {
      const ref = index.find(recordOrDamaged(item, records.path, revision).key);
      this.requireKnown(ref, revision);
      if (revision > oldest || index.valueAt(ref, oldest) === revision) hash = mixed(hash, checksumOf(item));
      count += 1;
      bytes += item.length;
      if (count < times * SLICE_RECORDS && bytes < times * SLICE_BYTES) return true;
      last = revision;
      return false;
    });
    return { ...span, last, hash: hash >>> 0 };
  }

  /**
   * Of a span that another server has read; undefined: it is too much to read at once.
   * @throws StoreDamagedError
   */
  hashOf(span: RecordSpan): number | undefined {
    const { last, hash } = this.beginningOf(span, OTHERS_TIMES);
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
