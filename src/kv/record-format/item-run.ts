import { crc32 } from "node:zlib";
import { type XdrReader, XdrWriter } from "../../xdr/index.ts";
import { SNAPSHOT_ITEM_MAX } from "../gen/snapshot.ts";
import { CHECKSUM_BYTES, hyperAt, isWhole, REVISION_AT, wordAt } from "./record-codec.ts";

/** The size of the length that precedes each item. */
export const LENGTH_BYTES = 4;
/** The largest run that is verified in one call of `crc32`. The items of a larger run outweigh the cost of a call. */
const JOINED_BYTES_MAX = 512 << 10;
/** The four bytes that take the register of CRC-32 from zero to its initial value, 0xffffffff. */
const RESTART_CRC = 0x62f5_2692;

let scratch: Uint8Array | undefined;

/** Returns the space that an item takes in a run, with its length and padding. */
export function encodedItemBytes(itemBytes: number): number {
  return LENGTH_BYTES + Math.ceil(itemBytes / 4) * 4;
}

/**
 * Sealed items in one buffer, encoded as in a backup file and in a response to KV_SNAPSHOT_READ. For a small record, a
 * buffer or a call of `crc32` costs more than its bytes do, so a run shares both among its items.
 */
export class ItemRun {
  /** The encoded items. */
  readonly bytes: Uint8Array;
  /** The offset of each item in `bytes`, after its length. */
  private readonly starts: readonly number[];

  /** Copies items into a new run. */
  static of(items: readonly Uint8Array[]): ItemRun {
    const run = new ItemRunBuilder(items.reduce((bytes, { length }) => bytes + encodedItemBytes(length), 0));
    for (const item of items) run.add(item);
    return run.finish();
  }

  /**
   * Copies the next `count` encoded items from `reader` into a new run. It checks their lengths and padding.
   * @throws XdrError
   */
  static read(reader: XdrReader, count: number, field: string): ItemRun {
    const first = reader.position;
    const starts: number[] = [];
    for (let left = count; left > 0; left--) {
      starts.push(reader.position - first + LENGTH_BYTES);
      reader.skipVarOpaque(SNAPSHOT_ITEM_MAX, field);
    }
    return new ItemRun(Buffer.from(new Uint8Array(reader.viewFrom(first)).buffer), starts);
  }

  constructor(bytes: Uint8Array, starts: readonly number[]) {
    this.bytes = bytes;
    this.starts = starts;
  }

  get count(): number {
    return this.starts.length;
  }

  /** The revision of the last item, which must be a record, or undefined if the run is empty. It is not verified. */
  get lastRevision(): number | undefined {
    const start = this.starts.at(-1);
    return start === undefined ? undefined : hyperAt(this.bytes, start + REVISION_AT);
  }

  /** Calls `visit` with the position of each item in `bytes`. */
  visitItems(visit: (bytes: Uint8Array, start: number, end: number) => void): void {
    const { bytes } = this;
    for (const start of this.starts) visit(bytes, start, start + wordAt(bytes, start - LENGTH_BYTES));
  }

  /** Returns a view of each item. */
  items(): Uint8Array[] {
    const { bytes } = this;
    const buffer = bytes.buffer;
    const offset = bytes.byteOffset;
    return this.starts.map(
      (start) => new Uint8Array(buffer, offset + start, wordAt(bytes, start - LENGTH_BYTES)),
    );
  }

  /** Whether every item matches its checksum. */
  isWhole(): boolean {
    return this.passesJoinedChecksum() || this.items().every(isWhole);
  }

  /**
   * Verifies all items with one CRC-32, over a copy in which the length and checksum of each item are replaced. Their
   * first four bytes cancel the register if the previous item matched its checksum, and the other four restart it. The
   * result is then the checksum of the last item. A mismatch in any item leaves a difference in the register, which
   * the remaining bytes cannot remove. Only a second mismatch can, with a probability of 2^-32.
   *
   * It also returns false for a run that it cannot verify: a large one, or one with a padded or truncated item.
   */
  private passesJoinedChecksum(): boolean {
    const { bytes } = this;
    if (bytes.length > JOINED_BYTES_MAX) return false;
    scratch ??= new Uint8Array(JOINED_BYTES_MAX);
    scratch.set(bytes);
    const words = new DataView(scratch.buffer);
    // The CRC-32 of no bytes is zero.
    let previous = 0;
    for (const start of this.starts) {
      const length = words.getInt32(start - LENGTH_BYTES);
      if (length < CHECKSUM_BYTES || length % 4 !== 0) return false;
      const checksum = words.getInt32(start);
      // The register is the complement of the checksum, and consumes its low byte first.
      words.setInt32(start - LENGTH_BYTES, ~previous, true);
      words.setInt32(start, RESTART_CRC);
      previous = checksum;
    }
    return crc32(scratch.subarray(0, bytes.length)) === previous >>> 0;
  }
}

/** Collects the items of an `ItemRun`. */
export class ItemRunBuilder {
  private readonly writer: XdrWriter;
  private readonly starts: number[] = [];

  /** @param expectedBytes  the initial size of the buffer, which grows if necessary */
  constructor(expectedBytes: number) {
    this.writer = new XdrWriter(expectedBytes);
  }

  get count(): number {
    return this.starts.length;
  }

  /** Appends a copy of an item. */
  add(item: Uint8Array): void {
    const start = this.writer.position + LENGTH_BYTES;
    this.writer.varOpaque(item, SNAPSHOT_ITEM_MAX, "snapshot_item");
    this.starts.push(start);
  }

  /** Returns the run. No item may be added afterwards. */
  finish(): ItemRun {
    return new ItemRun(this.writer.view(), this.starts);
  }
}
