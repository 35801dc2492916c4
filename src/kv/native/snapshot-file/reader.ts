import { createHash } from "node:crypto";
import { SNAPSHOT_HASH_SIZE, SNAPSHOT_ITEM_MAX } from "../../gen/snapshot.ts";
import { SnapshotFileError, SnapshotPartError } from "./errors.ts";
import { decodeHeader, decodeHistory, HEADER_BYTES, HISTORY_BYTES, type SnapshotAbout } from "./header.ts";
import { SnapshotTally } from "./tally.ts";

/** A snapshot file, wherever it is. */
export interface SnapshotFile {
  /** For messages to people. */
  readonly path: string;
  /** Its bytes from the first on, in pieces of any size that do not change later. */
  read(): AsyncIterable<Uint8Array>;
}

/** One that can be read from any place. */
export interface StoredSnapshotFile extends SnapshotFile {
  /** Its last `count` bytes, or all if there are fewer. */
  end(count: number): Promise<Uint8Array>;
}

/** The hash that a snapshot file ends with, and goes by. Nothing is checked. */
export async function hashAtEndOf(file: StoredSnapshotFile): Promise<string> {
  return Buffer.from(await file.end(SNAPSHOT_HASH_SIZE)).toString("hex");
}

/** Some items of a snapshot: sessions, or records when there are no more sessions. */
export interface SnapshotPiece {
  readonly sessions: readonly Uint8Array[];
  readonly records: readonly Uint8Array[];
}

const LENGTH_BYTES = 4;
const NOTHING: Uint8Array = new Uint8Array(0);

/**
 * Reads a snapshot file (`idl/snapshot.x`) once from its beginning to its end, with one piece in memory at a
 * time, and checks all of it. What was read is to be trusted only when `pieces` has come to its end: then the
 * hash was right.
 */
export class SnapshotFileReader {
  readonly about: SnapshotAbout;
  readonly tally: SnapshotTally;
  private readonly bytes: FileBytes;

  /** @throws SnapshotFileError, or what reading throws (the promise) */
  static async open(file: SnapshotFile): Promise<SnapshotFileReader> {
    const bytes = new FileBytes(file);
    const header = await bytes.take(HEADER_BYTES);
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

  /** How long the file is, as far as it was read. */
  get sizeBytes(): number {
    return this.bytes.offset;
  }

  /**
   * SHA-256 of all but the end, 32 bytes: the name of the snapshot. Known when `pieces` has come to its end.
   */
  get hash(): Uint8Array {
    return this.bytes.digest();
  }

  /** @throws SnapshotFileError, or what reading throws */
  async *pieces(): AsyncGenerator<SnapshotPiece, void> {
    while (!this.tally.isComplete) {
      const areSessions = !this.tally.hasAllSessions;
      const items = this.itemsAtHand();
      if (items.length > 0)
        yield areSessions ? { sessions: items, records: [] } : { sessions: [], records: items };
      else if (!(await this.bytes.more()))
        throw this.bytes.damaged("the file ends here, before its last record");
    }
    checked(this.bytes, 0, () => this.tally.requireWhole());
    await this.requireEnd();
  }

  /** The items, of one kind, that are in memory as a whole. */
  private itemsAtHand(): Uint8Array[] {
    const { bytes, tally } = this;
    const items: Uint8Array[] = [];
    const areSessions = !tally.hasAllSessions;
    while (!tally.isComplete && areSessions === !tally.hasAllSessions) {
      const length = bytes.peekLength();
      if (length > SNAPSHOT_ITEM_MAX) throw bytes.damaged("the length of an item is damaged");
      const padded = LENGTH_BYTES + Math.ceil(length / 4) * 4;
      if (bytes.atHand < padded) break;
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
    if (bytes.atHand > 0 || (await bytes.more()))
      throw bytes.damaged("unexpected data after the end of the snapshot");
  }
}

/** The bytes of a file in order, hashed as they are taken. */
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

  /** Of the next byte, in the file. */
  get offset(): number {
    return this.taken;
  }

  /** Bytes in memory that were not taken. */
  get atHand(): number {
    return this.buffer.length - this.at;
  }

  /** The number that is next; 0 when it is not in memory as a whole: then no item is either. */
  peekLength(): number {
    if (this.atHand < LENGTH_BYTES) return 0;
    return new DataView(this.buffer.buffer, this.buffer.byteOffset + this.at).getUint32(0);
  }

  view(from: number, length: number): Uint8Array {
    return this.buffer.subarray(this.at + from, this.at + from + length);
  }

  skip(count: number): void {
    if (this.digested === null) this.hash.update(this.view(0, count));
    this.at += count;
    this.taken += count;
  }

  /** The next `count` bytes; fewer only where the file ends. */
  async take(count: number): Promise<Uint8Array> {
    while (this.atHand < count && (await this.more()));
    const bytes = this.view(0, count);
    this.skip(bytes.length);
    return bytes;
  }

  /** Reads on. Returns false when there is nothing more. */
  async more(): Promise<boolean> {
    const { done, value } = await this.chunks.next();
    if (done === true) return false;
    const rest = this.buffer.subarray(this.at);
    this.buffer = rest.length === 0 ? value : Buffer.concat([rest, value]);
    this.at = 0;
    return true;
  }

  /** The hash of what was taken before the first call. */
  digest(): Uint8Array {
    this.digested ??= this.hash.digest();
    return this.digested;
  }

  damaged(problem: string): SnapshotFileError {
    return new SnapshotFileError(this.path, this.taken, problem);
  }
}

/** Says where the part is that `check` complains of. */
function checked<T>(bytes: FileBytes, offset: number, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof SnapshotPartError) throw new SnapshotFileError(bytes.path, offset, error.message);
    throw error;
  }
}
