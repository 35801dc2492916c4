/*
 * This folder implements the wire format of RPC (RFC 5531): record marking, headers and credentials. Start reading at
 * `RecordReader.push` in this file, and then call-header.ts and reply.ts.
 */

import { RpcProtocolError } from "../errors.ts";
import { DEFAULT_FRAGMENTS_LIMIT, DEFAULT_RECORD_LIMIT_BYTES } from "../policy.ts";
import type { ByteBudget } from "./byte-budget.ts";

export interface RecordReaderOptions {
  /** The maximum size of a record, excluding fragment headers. Default: 4 MiB. */
  readonly recordLimitBytes?: number | undefined;
  /** The maximum number of fragments below 512 bytes in a record. Default: 1024. */
  readonly fragmentsLimit?: number | undefined;
  /**
   * For devices that never set the last-fragment bit. A fragment also ends its record if the record then has at
   * least this many bytes. With 1, each fragment is a record. By default, only the bit ends a record.
   */
  readonly lastFragmentAfterBytes?: number | undefined;
  /** The memory budget for partly received records. Default: no limit. */
  readonly budget?: ByteBudget | undefined;
}

const HEADER_BYTES = 4;
const LENGTH_MASK = 0x7fff_ffff;
/** The text "HTTP", with which a web server's response starts, read as a fragment header. */
const HTTP_RESPONSE = 0x4854_5450;
/**
 * Only fragments below this size count towards `fragmentsLimit`. Larger fragments cost little per byte, so
 * `recordLimitBytes` is enough to bound their number.
 */
const SMALL_FRAGMENT_BYTES = 512;
/** Fragments below this size share buffers, because each buffer costs heap that no budget counts. */
const SHARING_FRAGMENT_BYTES = 2048;
const SHARED_BUFFER_BYTES = 16 * 1024;
const JOINED_BYTES_MIN = 4096;
const GROWTH_FACTOR = 4;
const NO_BYTES = new Uint8Array(0);

/**
 * Splits a byte stream into records (RFC 5531 §11), regardless of chunk boundaries.
 *
 * A record consists of one or more fragments. Each fragment has a four-byte header, whose top bit marks the last
 * fragment and whose other 31 bits give the length. A single-fragment record within one chunk is returned as a
 * view of that chunk. Other records are reassembled in memory that grows with the data received, not with the
 * length that a header claims.
 */
export class RecordReader {
  private readonly recordLimitBytes: number;
  private readonly fragmentsLimit: number;
  private readonly enoughBytes: number;
  private budget: ByteBudget | undefined;

  /** A fragment header that spans two chunks: the bytes received so far, and their count. */
  private header = 0;
  private headerBytes = 0;

  private insideFragment = false;
  private isLastFragment = false;
  private fragmentRemaining = 0;

  /** The number of fragments of the current record that have begun. */
  private fragments = 0;
  private smallFragments = 0;
  /** The filled buffers of the current record. They are concatenated once, when the record ends. */
  private earlier: Uint8Array[] = [];
  private earlierBytes = 0;
  /** The unused space at the ends of the buffers in `earlier`. */
  private unusedBytes = 0;
  /** The buffer that receives the current fragment, possibly behind earlier ones, and the number of bytes in it. */
  private joined: Uint8Array = NO_BYTES;
  private joinedBytes = 0;

  /** The reassembled record that `push` has yet to collect. */
  private completed: Uint8Array | undefined;
  private violation: RpcProtocolError | undefined;

  constructor(options: RecordReaderOptions = {}) {
    this.recordLimitBytes = options.recordLimitBytes ?? DEFAULT_RECORD_LIMIT_BYTES;
    this.fragmentsLimit = options.fragmentsLimit ?? DEFAULT_FRAGMENTS_LIMIT;
    this.enoughBytes = options.lastFragmentAfterBytes ?? Number.POSITIVE_INFINITY;
    this.budget = options.budget;
  }

  /** True from the first byte of a record until its last. */
  get isInsideRecord(): boolean {
    return this.headerBytes > 0 || this.fragments > 0;
  }

  /** The number of bytes that the current fragment's header announces and that have not arrived. */
  get missingBytes(): number {
    return this.insideFragment ? this.fragmentRemaining : 0;
  }

  /** Memory held by the unfinished record. */
  get heldBytes(): number {
    return this.earlierBytes + this.unusedBytes + this.joined.length;
  }

  /**
   * The bytes of the unfinished record that have arrived.
   * @internal
   */
  protected get receivedBytes(): number {
    return this.earlierBytes + this.joinedBytes;
  }

  /**
   * Whether further fragments will follow the current one.
   * @internal
   */
  protected get isFragmented(): boolean {
    return this.fragments > 0 && !this.isLastFragment;
  }

  /**
   * Returns the size to which a fragment's buffer may grow when it must hold `neededBytes`.
   * @internal
   */
  protected capacityFor(neededBytes: number): number {
    return Math.max(neededBytes * GROWTH_FACTOR, JOINED_BYTES_MIN);
  }

  /** The error in the stream, if there was one. Nothing after it can be read. */
  get failure(): RpcProtocolError | undefined {
    return this.violation;
  }

  /**
   * Processes the next chunk of the stream.
   *
   * @param chunk  the received bytes, which must not be overwritten because records may be views of them
   * @returns the completed records, oldest first. The array is valid until the next call. Copy a record that you
   *   keep for long, because a view keeps its whole chunk in memory.
   * @throws RpcProtocolError `RECORD_TOO_LARGE` (before the excess is buffered), `TOO_MANY_FRAGMENTS`,
   *   `EMPTY_FRAGMENT` or `NO_BUFFER_SPACE`. If the chunk completed records before the error, they are returned,
   *   `failure` is set, and the next call throws.
   */
  push(chunk: Uint8Array): readonly Uint8Array[] {
    if (this.violation !== undefined) throw this.violation;
    // Read `chunk.buffer` only once, because each access is a call into V8's runtime.
    const { buffer, byteOffset, length: end } = chunk;
    let records: Uint8Array[] | undefined;
    let at = 0;
    while (at < end && this.violation === undefined) {
      let record: Uint8Array | undefined;
      if (this.insideFragment) at = this.readFragment(chunk, at);
      else if (this.headerBytes > 0 || end - at < HEADER_BYTES) this.readHeaderByte(chunk[at++]!);
      else {
        const header = (chunk[at]! << 24) | (chunk[at + 1]! << 16) | (chunk[at + 2]! << 8) | chunk[at + 3]!;
        const length = header & LENGTH_MASK;
        at += HEADER_BYTES;
        // A record that is a single fragment and lies within the chunk needs no copy.
        if (header < 0 && this.fragments === 0 && length <= end - at && length <= this.recordLimitBytes) {
          record = new Uint8Array(buffer, byteOffset + at, length);
          at += length;
        } else this.beginFragment(header);
      }
      if (this.completed !== undefined) {
        record = this.completed;
        this.completed = undefined;
      }
      if (record === undefined) continue;
      // Most chunks have one record. A literal of that size is cheaper than an array that grows.
      if (records === undefined) records = [record];
      else records.push(record);
    }
    if (this.violation !== undefined && records === undefined) throw this.violation;
    return records ?? [];
  }

  /** Discards the partly received record. The reader cannot be used afterwards. */
  close(): void {
    this.release();
  }

  private readHeaderByte(byte: number): void {
    this.header = (this.header << 8) | byte;
    this.headerBytes += 1;
    if (this.headerBytes === HEADER_BYTES) {
      this.headerBytes = 0;
      this.beginFragment(this.header);
    }
  }

  private beginFragment(header: number): void {
    const length = header & LENGTH_MASK;
    if (this.joinedBytes > 0 && this.joinedBytes + length > this.joined.length) this.keepBuffer();
    const bytes = this.earlierBytes + this.joinedBytes + length;
    this.isLastFragment = header < 0 || bytes >= this.enoughBytes;
    this.fragmentRemaining = length;
    this.fragments += 1;
    if (length < SMALL_FRAGMENT_BYTES) this.smallFragments += 1;
    if (bytes > this.recordLimitBytes) {
      this.fail(
        "RECORD_TOO_LARGE",
        header === HTTP_RESPONSE
          ? "the peer answered in HTTP; use its RPC port instead"
          : `a record has ${bytes} bytes or more, the limit is ${this.recordLimitBytes} (recordLimitBytes)`,
      );
    } else if (this.smallFragments > this.fragmentsLimit) {
      const problem = `a record has more than ${this.fragmentsLimit} small fragments (fragmentsLimit)`;
      this.fail("TOO_MANY_FRAGMENTS", problem);
    } else if (length === 0 && !this.isLastFragment) {
      this.fail("EMPTY_FRAGMENT", "a fragment is empty and not the last of its record");
    } else if (length === 0) {
      this.endRecord();
    } else {
      this.insideFragment = true;
    }
  }

  private readFragment(chunk: Uint8Array, at: number): number {
    const count = Math.min(this.fragmentRemaining, chunk.length - at);
    if (!this.append(new Uint8Array(chunk.buffer, chunk.byteOffset + at, count))) return chunk.length;
    this.fragmentRemaining -= count;
    if (this.fragmentRemaining === 0) {
      this.insideFragment = false;
      if (this.isLastFragment) this.endRecord();
    }
    return at + count;
  }

  private append(part: Uint8Array): boolean {
    const needed = this.joinedBytes + part.length;
    if (needed > this.joined.length && !this.grow(needed)) return false;
    this.joined.set(part, this.joinedBytes);
    this.joinedBytes = needed;
    return true;
  }

  private grow(needed: number): boolean {
    // Grow the buffer geometrically to keep copying linear, but not beyond the size in the fragment's header.
    const announced = this.joinedBytes + this.fragmentRemaining;
    const ownBytes = Math.min(announced, this.capacityFor(needed));
    // Leave room for further fragments, but no more than the record has so far.
    const isShared = !this.isLastFragment && announced < SHARING_FRAGMENT_BYTES;
    const capacity = Math.max(ownBytes, isShared ? Math.min(this.earlierBytes, SHARED_BUFFER_BYTES) : 0);
    const more = capacity - this.joined.length;
    if (this.budget?.take(more) === false) this.abandon();
    // `take` may have freed memory by discarding this reader's own record. In that case, give the new memory back.
    else if (this.violation !== undefined) this.budget?.give(more);
    if (this.violation !== undefined) return false;
    // Uninitialized memory is safe here, because every byte is overwritten before the record is returned.
    const larger = Buffer.allocUnsafeSlow(capacity);
    if (this.joinedBytes > 0) larger.set(new Uint8Array(this.joined.buffer, 0, this.joinedBytes));
    this.joined = larger;
    return true;
  }

  /** Discards the partly received record for lack of memory. The rest of the stream cannot be read. */
  protected abandon(): void {
    this.fail("NO_BUFFER_SPACE", "there is no memory left for unfinished records");
  }

  /**
   * Stops counting this reader's memory towards its budget.
   * @internal
   */
  protected leaveBudget(): void {
    this.budget?.give(this.heldBytes);
    this.budget = undefined;
  }

  private release(): void {
    this.budget?.give(this.heldBytes);
    this.earlier = [];
    this.earlierBytes = 0;
    this.unusedBytes = 0;
    this.joined = NO_BYTES;
    this.joinedBytes = 0;
  }

  private keepBuffer(): void {
    this.earlier.push(this.filled());
    this.unusedBytes += this.joined.length - this.joinedBytes;
    this.earlierBytes += this.joinedBytes;
    this.joined = NO_BYTES;
    this.joinedBytes = 0;
  }

  private filled(): Uint8Array {
    return this.joinedBytes === this.joined.length ? this.joined : this.joined.subarray(0, this.joinedBytes);
  }

  /** @internal */
  protected endRecord(): void {
    const bytes = this.earlierBytes + this.joinedBytes;
    const whole =
      this.earlier.length === 0 ? this.joined : concatenate([...this.earlier, this.filled()], bytes);
    // Return the record without copying it. That is safe because the reader never reuses this buffer.
    this.completed = new Uint8Array(whole.buffer, 0, whole.length);
    this.release();
    this.fragments = 0;
    this.smallFragments = 0;
  }

  private fail(code: RpcProtocolError["code"], message: string): void {
    this.violation = new RpcProtocolError(code, message);
    this.release();
  }
}

/**
 * Concatenates `parts`. Unlike `Buffer.concat`, it avoids Node's shared pool, so the result can be transferred to
 * another thread.
 */
function concatenate(parts: readonly Uint8Array[], totalBytes: number): Uint8Array {
  const whole = Buffer.allocUnsafeSlow(totalBytes);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
