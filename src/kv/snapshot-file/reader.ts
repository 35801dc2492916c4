import { createHash } from "node:crypto";
import { problemOfFormat, SIGNATURE_BYTES, WRAPPERS } from "../../base/wrapped-file.ts";
import { SNAPSHOT_HASH_SIZE, SNAPSHOT_ITEM_MAX } from "../gen/snapshot.ts";
import { encodedItemBytes, LENGTH_BYTES } from "../record-format/item-run.ts";
import { wordAt } from "../record-format/record-codec.ts";
import { SnapshotFileError, SnapshotPartError } from "./errors.ts";
import {
  decodeHeader,
  decodeHistory,
  HEADER_BYTES,
  HISTORY_BYTES,
  hasMagic,
  type SnapshotAbout,
} from "./header.ts";
import { SnapshotTally } from "./tally.ts";

/** A snapshot file that can be read as a stream, from the disk or any other source. */
export interface SnapshotFile {
  /** The file's path, for error messages. */
  readonly path: string;
  /** Streams the file from its start. Chunks can have any size, and must not be modified afterwards. */
  read(): AsyncIterable<Uint8Array>;
}

/** A snapshot file whose end can be read without streaming the whole file. */
export interface StoredSnapshotFile extends SnapshotFile {
  /** Returns the file's last `count` bytes, or the whole file if it is shorter. */
  end(count: number): Promise<Uint8Array>;
}

/** Returns the hash at the end of a snapshot file, which identifies the file. The hash is not verified. */
export async function hashAtEndOf(file: StoredSnapshotFile): Promise<string> {
  return Buffer.from(await file.end(SNAPSHOT_HASH_SIZE)).toString("hex");
}

/** Some items of a snapshot: state items, or records when there are no more state items. */
export interface SnapshotPiece {
  readonly stateItems: readonly Uint8Array[];
  readonly records: readonly Uint8Array[];
}

const NOTHING: Uint8Array = new Uint8Array(0);

/**
 * Reads and verifies a snapshot file (`idl/snapshot.x`) in one pass, with one piece in memory at a time. The data can
 * be trusted only after `pieces` has finished, because the hash is checked last.
 */
export class SnapshotFileReader {
  readonly about: SnapshotAbout;
  readonly tally: SnapshotTally;
  private readonly bytes: FileBytes;

  /** Opens a file and reads its header. Rejects with SnapshotFileError or a read error. */
  static async open(file: SnapshotFile): Promise<SnapshotFileReader> {
    const bytes = new FileBytes(file);
    const header = await bytes.take(HEADER_BYTES);
    if (!hasMagic(header)) {
      // Inspect only the bytes that have arrived, so that an open pipe does not delay the error.
      const problem = problemOfFormat(Buffer.concat([header, bytes.view(0, SIGNATURE_BYTES)]), WRAPPERS);
      if (problem !== undefined) throw new SnapshotFileError(file.path, 0, problem);
    }
    const { hasHistory, ...about } = checked(bytes, 0, () => decodeHeader(header));
    if (!hasHistory) return new SnapshotFileReader(bytes, about);
    const history = await bytes.take(HISTORY_BYTES);
    const missing = checked(bytes, HEADER_BYTES, () => decodeHistory(history));
    return new SnapshotFileReader(bytes, { ...about, missing });
  }

  private constructor(bytes: FileBytes, about: SnapshotAbout) {
    this.bytes = bytes;
    this.about = about;
    this.tally = new SnapshotTally(about);
  }

  /** The number of bytes consumed so far. */
  get sizeBytes(): number {
    return this.bytes.offset;
  }

  /** The 32-byte SHA-256 of the content, which identifies the snapshot. Read it only after `pieces` has finished. */
  get hash(): Uint8Array {
    return this.bytes.digest();
  }

  /**
   * Yields the state items and then the records, in batches.
   * @throws SnapshotFileError, or a read error
   */
  async *pieces(): AsyncGenerator<SnapshotPiece, void> {
    while (!this.tally.isComplete) {
      const areStateItems = !this.tally.hasAllStateItems;
      const items = this.takeBufferedItems();
      if (items.length > 0)
        yield areStateItems ? { stateItems: items, records: [] } : { stateItems: [], records: items };
      else if (!(await this.bytes.more()))
        throw this.bytes.damaged("the file ends here, before its last record");
    }
    checked(this.bytes, 0, () => this.tally.requireWhole());
    await this.requireEnd();
  }

  /** Consumes the complete items in the read buffer. It returns either state items or records, never both. */
  private takeBufferedItems(): Uint8Array[] {
    const { bytes, tally } = this;
    const items: Uint8Array[] = [];
    const areStateItems = !tally.hasAllStateItems;
    while (!tally.isComplete && areStateItems === !tally.hasAllStateItems) {
      const length = bytes.peekLength();
      if (length > SNAPSHOT_ITEM_MAX) throw bytes.damaged("the length of an item is damaged");
      const padded = encodedItemBytes(length);
      if (bytes.bufferedBytes < padded) break;
      const item = bytes.view(LENGTH_BYTES, length);
      checked(bytes, bytes.offset, () => tally.add(item));
      bytes.skip(padded);
      items.push(item);
    }
    return items;
  }

  private async requireEnd(): Promise<void> {
    const { bytes } = this;
    const { offset } = bytes;
    const hash = bytes.digest();
    const noted = await bytes.take(SNAPSHOT_HASH_SIZE);
    const damaged = (problem: string): SnapshotFileError =>
      new SnapshotFileError(bytes.path, offset, problem);
    if (noted.length < SNAPSHOT_HASH_SIZE) throw damaged("the file ends here, before its hash");
    if (Buffer.compare(noted, hash) !== 0) throw damaged("the file's contents do not match its hash");
    if (bytes.bufferedBytes > 0 || (await bytes.more()))
      throw bytes.damaged("unexpected data after the end of the snapshot");
  }
}

/** The bytes of a file in order. The consumed bytes are hashed a chunk at a time. */
class FileBytes {
  readonly path: string;
  private readonly chunks: AsyncIterator<Uint8Array>;
  private readonly hash = createHash("sha256");
  private digested: Uint8Array | null = null;
  private buffer: Uint8Array = NOTHING;
  private at = 0;
  private taken = 0;

  constructor(file: SnapshotFile) {
    this.path = file.path;
    this.chunks = file.read()[Symbol.asyncIterator]();
  }

  /** The file offset of the next byte to consume. */
  get offset(): number {
    return this.taken;
  }

  /** The number of buffered bytes that have not been consumed. */
  get bufferedBytes(): number {
    return this.buffer.length - this.at;
  }

  /** Returns the next item's length prefix without consuming it, or 0 if the prefix is not fully buffered. */
  peekLength(): number {
    if (this.bufferedBytes < LENGTH_BYTES) return 0;
    return wordAt(this.buffer, this.at);
  }

  view(from: number, length: number): Uint8Array {
    return this.buffer.subarray(this.at + from, this.at + from + length);
  }

  skip(count: number): void {
    this.at += count;
    this.taken += count;
  }

  /** The next `count` bytes; fewer only where the file ends. */
  async take(count: number): Promise<Uint8Array> {
    while (this.bufferedBytes < count && (await this.more()));
    const bytes = this.view(0, count);
    this.skip(bytes.length);
    return bytes;
  }

  /** Reads another chunk into the buffer. Returns false at the end of the file. */
  async more(): Promise<boolean> {
    const { done, value } = await this.chunks.next();
    if (done === true) return false;
    if (this.digested === null) this.hash.update(this.buffer.subarray(0, this.at));
    const rest = this.buffer.subarray(this.at);
    this.buffer = rest.length === 0 ? value : Buffer.concat([rest, value]);
    this.at = 0;
    return true;
  }

  /** Returns the hash of the consumed bytes. The first call finalizes it. */
  digest(): Uint8Array {
    this.digested ??= this.hash.update(this.buffer.subarray(0, this.at)).digest();
    return this.digested;
  }

  damaged(problem: string): SnapshotFileError {
    return new SnapshotFileError(this.path, this.taken, problem);
  }
}

/** Runs `check`, and adds the file name and offset to any SnapshotPartError that it throws. */
function checked<T>(bytes: FileBytes, offset: number, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof SnapshotPartError) throw new SnapshotFileError(bytes.path, offset, error.message);
    throw error;
  }
}
