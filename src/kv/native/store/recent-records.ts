import { crc32 } from "node:zlib";
import { XdrWriter } from "../../../xdr/index.ts";
import { copyOf } from "../../record-format/byte-views.ts";
import { type Change, changeCodec } from "../../record-format/change-codec.ts";
import { CHECKSUM_BYTES, decodeBody, recordBytes } from "../../record-format/record-codec.ts";

const CHUNK_BYTES = 1 << 20;
/** The maximum number of chunks kept for reuse: twice the amount that is written between two checkpoints. */
const SPARE_CHUNKS_MAX = 32;
/** Readers get a copy of a record up to this size, so that its chunk can be filled again. */
const COPIED_BYTES_MAX = 2048;

/** Sealed records of consecutive revisions, one after the other in one buffer that never moves. */
class Chunk {
  readonly firstRevision: number;
  readonly writer: XdrWriter;
  /** All of the buffer that the writer writes to. */
  private readonly buffer: ArrayBufferLike;
  /** Where the record of `firstRevision + i` begins. */
  readonly starts: number[] = [];
  /** Whether a reader holds a view of this chunk. It may keep that indefinitely, so the chunk cannot be reused. */
  isLent = false;

  /** @param writer must have capacity for the whole chunk, so that its buffer is never reallocated */
  constructor(firstRevision: number, writer: XdrWriter) {
    this.firstRevision = firstRevision;
    this.writer = writer;
    writer.truncate(0);
    this.buffer = this.writer.view().buffer;
  }

  /** The sealed record of `revision`, without its first `skipBytes`. */
  at(revision: number, skipBytes: number): Uint8Array {
    const slot = revision - this.firstRevision;
    const end = this.starts[slot + 1] ?? this.writer.position;
    const start = this.starts[slot]! + skipBytes;
    return new Uint8Array(this.buffer, start, end - start);
  }
}

/**
 * The records that are not yet in a durable checkpoint, encoded and checksummed as they will be on disk.
 *
 * Each record is encoded only once. Under continuous writes, the memory of dropped records is reused. V8 would free it
 * only in a full garbage collection, and would run those more often.
 */
export class RecentRecords {
  private readonly chunks: Chunk[] = [];
  private spare: XdrWriter[] = [];
  private first: number;
  private next: number;
  private bytes = 0;
  private xor = 0;

  /** @param firstRevision the revision of the first record that will be added */
  constructor(firstRevision: number) {
    this.first = firstRevision;
    this.next = firstRevision;
  }

  get firstRevision(): number {
    return this.first;
  }

  /** The total size of the records. It can include up to one chunk of records that were already dropped. */
  get sizeBytes(): number {
    return this.bytes;
  }

  /** The XOR of the CRC-32s of all records in this buffer. */
  get checksumsXor(): number {
    return this.xor;
  }

  /**
   * Adds the record of the next revision.
   * @returns its CRC-32
   * @throws XdrError when key or value are larger than they may be; nothing was added then
   */
  add(change: Change): number {
    const chunk = this.chunkFor(recordBytes(change.key.length, change.value.length, true));
    const { writer } = chunk;
    const start = writer.position;
    try {
      writer.uint32(0);
      changeCodec.encode(writer, change);
    } catch (error) {
      writer.truncate(start);
      throw error;
    }
    const checksum = crc32(writer.viewFrom(start + CHECKSUM_BYTES));
    writer.patchUint32(start, checksum);
    chunk.starts.push(start);
    this.bytes += writer.position - start;
    this.next += 1;
    this.xor ^= checksum;
    return checksum;
  }

  /** The sealed record, as a view that is valid until the record is dropped; it must be here. */
  sealedAt(revision: number): Uint8Array {
    return this.chunkOf(revision).at(revision, 0);
  }

  /** Returns the change at `revision`, or undefined if it has been dropped. The caller may keep its key and value. */
  at(revision: number): Change | undefined {
    if (revision < this.first) return undefined;
    const chunk = this.chunkOf(revision);
    // Skip the checksum, because the record has never left memory.
    const body = chunk.at(revision, CHECKSUM_BYTES);
    if (body.length <= COPIED_BYTES_MAX) return decodeBody(changeCodec, copyOf(body));
    chunk.isLent = true;
    return decodeBody(changeCodec, body);
  }

  /**
   * Drops the records up to `revision`. If there are no newer records, all memory is released.
   * @param checksumsXor the XOR of the dropped records' checksums
   */
  dropThrough(revision: number, checksumsXor: number): void {
    this.first = revision + 1;
    this.xor ^= checksumsXor;
    this.spare = [];
    const wanted = this.next > this.first ? SPARE_CHUNKS_MAX : 0;
    while (this.chunks.length > 0 && this.endOf(0) <= this.first) {
      const { writer, isLent } = this.chunks.shift()!;
      this.bytes -= writer.position;
      if (!isLent && writer.capacityBytes === CHUNK_BYTES && this.spare.length < wanted)
        this.spare.push(writer);
    }
  }

  private endOf(at: number): number {
    const chunk = this.chunks[at]!;
    return chunk.firstRevision + chunk.starts.length;
  }

  private chunkFor(recordBytes: number): Chunk {
    const last = this.chunks[this.chunks.length - 1];
    if (last !== undefined && recordBytes <= last.writer.roomBytes) return last;
    const spare = recordBytes <= CHUNK_BYTES ? this.spare.pop() : undefined;
    const chunk = new Chunk(this.next, spare ?? new XdrWriter(Math.max(CHUNK_BYTES, recordBytes)));
    this.chunks.push(chunk);
    return chunk;
  }

  private chunkOf(revision: number): Chunk {
    let low = 0;
    let high = this.chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.chunks[middle]!.firstRevision <= revision) low = middle;
      else high = middle - 1;
    }
    return this.chunks[low]!;
  }
}
