/**
 * The key index on disk (`idl/store.x`, store_keys). With an image, start-up reads only the later records.
 *
 * The image is written in the background, key by key, while keys keep changing, so it may include changes
 * made after writing began. The reader replays all records from that point, and skips those that a key
 * already has.
 */
import { endianness } from "node:os";
import { crc32 } from "node:zlib";
import type { Codec } from "../../../../xdr/codec.ts";
import {
  STORE_KEYS_FORMAT,
  type StoreKeys,
  type StorePiece,
  storeHashMarksCodec,
  storeKeysCodec,
} from "../../../gen/store.ts";
import type { DiskFile } from "../../../platform/ports.ts";
import type { HashKey } from "../../../record-format/key-hash.ts";
import { SealError, seal, unseal } from "../../../record-format/record-codec.ts";
import { type HashedRevision, StoreHash } from "../../../record-format/store-hash.ts";
import { Arena } from "./arena.ts";
import { ChangeChains } from "./change-chains.ts";
import { KeyEntries } from "./key-entries.ts";
import { KeyIndex } from "./key-index.ts";
import { CHUNK_BYTES } from "./ref.ts";

const IS_LITTLE = endianness() === "LE";
const REFS_IN_PIECE = CHUNK_BYTES / Uint32Array.BYTES_PER_ELEMENT;
const LENGTH_BYTES = 4;
/** How many keys of the index are read in one go, which takes a millisecond or two. */
const SLICE_KEYS = 2_000;
/** The number of pieces written between syncs. Small amounts cause less delay for other users of the disk. */
const SYNC_PIECES = 16;
/** The number of pieces of the file that are read in parallel. */
const READ_PIECES = 16;
const FIRST_KEY = new Uint8Array(0);

/** The state of the store at the time when writing the image began. */
export type ImageOrigin = Pick<StoreKeys, "revision" | "hashLow" | "hashHigh" | "recordBytes">;

export interface KeyImage extends ImageOrigin {
  /** The store's hash at earlier revisions. It can be trusted only if the hash at `revision` has been verified. */
  readonly marks: readonly HashedRevision[];
  /** The latest revision whose change may be included in the image. */
  readonly until: number;
  /** Recovery takes the index over. If the image does not match the store, recovery replaces the index. */
  index: KeyIndex;
}

/** Appends pieces to an image file, and ends it with a trailer that lists their sizes and checksums. */
class PieceWriter {
  readonly written: StorePiece[] = [];
  private readonly file: DiskFile;
  private sizeBytes = 0;

  constructor(file: DiskFile) {
    this.file = file;
  }

  async write(piece: Uint8Array): Promise<void> {
    await this.file.write(this.sizeBytes, piece);
    this.sizeBytes += piece.length;
    this.written.push({ bytes: piece.length, checksum: crc32(piece) });
    if (this.written.length % SYNC_PIECES === 0) await this.file.sync();
  }

  async end(marks: readonly HashedRevision[], about: Omit<StoreKeys, "pieces">): Promise<void> {
    const states = marks.map(({ revision, hash }) => ({ revision, ...hash.state }));
    const marksItem = seal(storeHashMarksCodec, { marks: states });
    const item = seal(storeKeysCodec, { ...about, pieces: this.written });
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(item.length);
    await this.file.write(this.sizeBytes, Buffer.concat([marksItem, item, length]));
    await this.file.sync();
  }
}

export interface ImageWriting {
  readonly origin: ImageOrigin;
  /** The store's hash at revisions up to the origin. */
  readonly marks: readonly HashedRevision[];
  /** Changes superseded up to this revision can be omitted. */
  readonly cleaned: number;
  /** Yields to other work. It receives the number of keys that have been copied so far. */
  readonly pause: (copiedKeys: number) => Promise<void>;
  readonly sliceKeys?: number | undefined;
}

/**
 * Writes the index to an empty file. The index can change meanwhile.
 * @returns the latest revision that the image may contain. A checkpoint must reach it before the image is used.
 */
export async function writeKeyImage(
  index: KeyIndex,
  file: DiskFile,
  { origin, marks, cleaned, pause, sliceKeys = SLICE_KEYS }: ImageWriting,
): Promise<number> {
  const pieces = new PieceWriter(file);
  const arena = new Arena();
  const entries = new KeyEntries(arena);
  const chains = new ChangeChains(arena);
  const order: Uint32Array[] = [];
  let keys = 0;
  let isDone = false;
  for (let next = FIRST_KEY; !isDone; await pause(keys)) {
    let looked = 0;
    isDone = true;
    // Walk at revision 0, so that deleted keys are included.
    index.walk(next, undefined, 0, (ref) => {
      if (looked === sliceKeys) {
        next = index.entries.key(ref).slice();
        isDone = false;
        return false;
      }
      looked += 1;
      const chain = index.chains.copyTo(chains, index.entries.chain(ref), cleaned);
      if (keys % REFS_IN_PIECE === 0) order.push(new Uint32Array(REFS_IN_PIECE));
      order[order.length - 1]![keys % REFS_IN_PIECE] = index.entries.copyTo(entries, ref, chain);
      keys += 1;
      return true;
    });
    const whole = isDone ? arena.bytes.length : arena.bytes.length - 1;
    while (pieces.written.length < whole) await pieces.write(arena.handOver(pieces.written.length));
  }
  const until = index.revision;
  const arenaPieces = pieces.written.length;
  for (const [at, refs] of order.entries()) {
    const count = Math.min(REFS_IN_PIECE, keys - at * REFS_IN_PIECE);
    await pieces.write(new Uint8Array(refs.buffer, 0, count * Uint32Array.BYTES_PER_ELEMENT));
  }
  await pieces.end(marks, {
    ...origin,
    format: STORE_KEYS_FORMAT,
    littleEndian: IS_LITTLE,
    until,
    arenaPieces,
    keys,
  });
  return until;
}

/** Loads an image that `writeKeyImage` wrote. Returns undefined if it is incomplete, damaged or incompatible. */
export async function readKeyImage(file: DiskFile, hashKey?: HashKey): Promise<KeyImage | undefined> {
  const end = await findEnd(file);
  if (end === undefined) return undefined;
  const about = await readItem(storeKeysCodec, file, end);
  if (about === undefined || about.format !== STORE_KEYS_FORMAT || about.littleEndian !== IS_LITTLE)
    return undefined;
  const { arenaPieces, keys, pieces } = about;
  const index = new KeyIndex(hashKey);
  index.reserve(keys);
  let position = 0;
  const readNext = ({ bytes }: StorePiece): Promise<Uint8Array> => {
    position += bytes;
    return file.read(position - bytes, bytes);
  };
  let read: Uint8Array[] = [];
  for (const [number, { bytes, checksum }] of pieces.entries()) {
    if (read.length === 0) read = await Promise.all(pieces.slice(number, number + READ_PIECES).map(readNext));
    const piece = read.shift()!;
    if (piece.length !== bytes || crc32(piece) !== checksum) return undefined;
    if (number < arenaPieces) index.entries.arena.restore(piece);
    else {
      // Copy the bytes into a buffer of their own, because a Uint32Array needs aligned memory.
      const { buffer } = new Uint8Array(piece);
      index.adopt(new Uint32Array(buffer));
    }
  }
  const saved = await readItem(storeHashMarksCodec, file, { position, bytes: end.position - position });
  const marks = (saved?.marks ?? []).map((mark) => ({ revision: mark.revision, hash: StoreHash.of(mark) }));
  return { ...about, marks, index };
}

interface Extent {
  readonly position: number;
  readonly bytes: number;
}

/** Returns the place of the `StoreKeys`, or undefined if the file is too short for it. */
async function findEnd(file: DiskFile): Promise<Extent | undefined> {
  const lengthAt = (await file.size()) - LENGTH_BYTES;
  if (lengthAt < 0) return undefined;
  const bytes = Buffer.from(await file.read(lengthAt, LENGTH_BYTES)).readUInt32BE();
  return bytes > lengthAt ? undefined : { position: lengthAt - bytes, bytes };
}

/** Returns undefined if the item is absent or damaged. */
async function readItem<T>(
  codec: Codec<T>,
  file: DiskFile,
  { position, bytes }: Extent,
): Promise<T | undefined> {
  try {
    return bytes > 0 ? unseal(codec, await file.read(position, bytes)) : undefined;
  } catch (error) {
    if (error instanceof SealError) return undefined;
    throw error;
  }
}
