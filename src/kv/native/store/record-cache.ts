import { XdrWriter } from "../../../xdr/index.ts";
import { AdmissionFilter } from "./admission-filter.ts";
import { writePair } from "./format/wire-pair.ts";

/** The sizes of the lookup table, the admission filter and the largest record, as fractions of the cache's size. */
const TABLE_SHARE = 1 / 8;
const FILTER_SHARE = 1 / 16;
const LARGEST_RECORD_SHARE = 1 / 32;

/** The numbers per slot of the cache's hash table: a revision, and its record's position. A bucket has four slots. */
const SLOT_NUMBERS = 2;
const BUCKET_NUMBERS = 4 * SLOT_NUMBERS;
const LENGTH_BYTES = 4;

/**
 * A bounded cache of verified records, outside V8's heap.
 *
 * Each record is stored as a length and an encoded kv_pair, in a ring buffer that overwrites its oldest contents.
 * Positions keep growing when the ring wraps around, so a position shows whether its record has been overwritten.
 * The record of a revision never changes, so nothing has to be invalidated.
 */
export class RecordCache {
  private readonly ring: XdrWriter;
  private readonly buffer: ArrayBufferLike;
  private readonly lengths: DataView;
  private readonly table: Float64Array;
  private readonly bucketCount: number;
  private readonly filter: AdmissionFilter;
  private readonly largestRecordBytes: number;
  /** The position of the ring's first byte. It starts above 0, which is the position in an empty slot. */
  private lapStart: number;

  /** @param sizeBytes  a multiple of 1,024. The operating system provides the memory when it is first written. */
  constructor(sizeBytes: number) {
    const ringBytes = sizeBytes * (1 - TABLE_SHARE - FILTER_SHARE);
    this.ring = new XdrWriter(ringBytes);
    this.buffer = this.ring.view().buffer;
    this.lengths = new DataView(this.buffer);
    // Subtract 1 to make the bucket count odd, so that revisions that are a power of two apart get different buckets.
    this.bucketCount = (sizeBytes * TABLE_SHARE) / (BUCKET_NUMBERS * Float64Array.BYTES_PER_ELEMENT) - 1;
    this.table = new Float64Array(this.bucketCount * BUCKET_NUMBERS);
    this.filter = new AdmissionFilter(sizeBytes * FILTER_SHARE, ringBytes);
    this.largestRecordBytes = sizeBytes * LARGEST_RECORD_SHARE;
    this.lapStart = 2 * ringBytes;
  }

  /** Returns the encoded kv_pair of a cached record, as a view that is valid until the next `offer`. */
  get(revision: number): Uint8Array | undefined {
    const { table, ring } = this;
    const bucket = this.bucketOf(revision);
    for (let slot = bucket; slot < bucket + BUCKET_NUMBERS; slot += SLOT_NUMBERS) {
      if (table[slot] !== revision) continue;
      const distance = table[slot + 1]! - this.lapStart;
      const isOverwritten = distance < ring.position - ring.capacityBytes;
      if (isOverwritten) continue;
      const offset = (distance < 0 ? distance + ring.capacityBytes : distance) | 0;
      return new Uint8Array(this.buffer, offset + LENGTH_BYTES, this.lengths.getUint32(offset));
    }
    return undefined;
  }

  /** Reports a sealed record that was read from disk and verified. The cache copies it if it is read often. */
  offer(revision: number, item: Uint8Array): void {
    if (item.length <= this.largestRecordBytes && this.filter.admits(revision, item.length))
      this.add(revision, item);
  }

  private add(revision: number, item: Uint8Array): void {
    const { table, ring } = this;
    // Wrap around if the record might not fit. Its cached form is smaller than `item`, so the ring buffer never has to
    // grow.
    if (ring.roomBytes < item.length) {
      ring.truncate(0);
      this.lapStart += ring.capacityBytes;
    }
    const offset = ring.position;
    ring.uint32(0);
    writePair(ring, item);
    ring.patchUint32(offset, ring.position - offset - LENGTH_BYTES);

    const bucket = this.bucketOf(revision);
    let oldest = bucket;
    for (let slot = bucket; slot < bucket + BUCKET_NUMBERS; slot += SLOT_NUMBERS)
      if (table[slot + 1]! < table[oldest + 1]!) oldest = slot;
    table[oldest] = revision;
    table[oldest + 1] = this.lapStart + offset;
  }

  private bucketOf(revision: number): number {
    return ((revision >>> 0) % this.bucketCount) * BUCKET_NUMBERS;
  }
}
