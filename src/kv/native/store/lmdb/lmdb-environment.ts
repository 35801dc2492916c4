import type {
  Database,
  GetOptions,
  Key,
  PutOptions,
  RootDatabase,
  RootDatabaseOptionsWithPath,
  Transaction,
} from "lmdb";
import { STORE_PAGE_BYTES } from "../../policy.ts";
import type { LmdbLibrary } from "./lmdb-library.ts";

/**
 * Restricts the files to their owner. By default the lmdb package lets everyone read them. Its typings omit this
 * option.
 */
const OWNER_ONLY = { permissionsMode: 0o600 };
const TWO_32 = 0x1_0000_0000;

/** Encodes revisions as big-endian 64-bit keys, so that LMDB's byte order is their numeric order. */
const revisionKeys = { writeKey: writeRevision, readKey: readRevision };

function writeRevision(revision: number, target: Uint8Array, start: number): number {
  const high = Math.floor(revision / TWO_32);
  target[start] = high >>> 24;
  target[start + 1] = high >>> 16;
  target[start + 2] = high >>> 8;
  target[start + 3] = high;
  target[start + 4] = revision >>> 24;
  target[start + 5] = revision >>> 16;
  target[start + 6] = revision >>> 8;
  target[start + 7] = revision;
  return start + 8;
}

function readRevision(source: Uint8Array, start: number): number {
  let revision = 0;
  for (let at = start; at < start + 8; at++) revision = revision * 256 + source[at]!;
  return revision;
}

/** An LMDB encoder that returns records without copying them, as views that are valid until the next read. */
class RecordViews {
  /** The lmdb package passes the same array for most records. Asking it for its buffer costs more than a view does. */
  private source: Uint8Array = new Uint8Array(0);
  private buffer: ArrayBufferLike = this.source.buffer;
  private byteOffset = 0;

  encode(record: Uint8Array): Uint8Array {
    return record;
  }

  decode(source: Uint8Array, size: number): Uint8Array {
    if (source !== this.source) {
      this.source = source;
      this.buffer = source.buffer;
      this.byteOffset = source.byteOffset;
    }
    return new Uint8Array(this.buffer, this.byteOffset, size);
  }
}

/** The page statistics of a B-tree, from the lmdb package's `getStats`. Its typings omit them. */
interface TreeStats {
  readonly pageSize: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}
interface FileStats {
  readonly lastPageNumber: number;
  readonly lastTxnId: number;
  readonly free: TreeStats;
}

interface FileSizes {
  readonly fileBytes: number;
  readonly usedBytes: number;
  readonly pageBytes: number;
}

/** The state of the file before a write. */
interface PinnedState {
  readonly transaction: Transaction;
  readonly sizes: FileSizes;
}

/** The library's typings leave out the options of these methods. */
interface BinaryDatabase<K extends Key> extends Database<Uint8Array, K> {
  getBinary(key: K, options?: GetOptions): Buffer | undefined;
  getBinaryFast(key: K, options?: GetOptions): Buffer | undefined;
  put(key: K, value: Uint8Array, options?: PutOptions | number): Promise<boolean>;
}

/** One file of LMDB with its four databases (`idl/store.x`). */
export interface LmdbEnvironment {
  readonly root: RootDatabase<Buffer, Uint8Array>;
  readonly records: BinaryDatabase<number>;
  readonly stateItems: Database<Uint8Array, Uint8Array>;
  readonly staged: Database<Uint8Array, Uint8Array>;
  readonly meta: BinaryDatabase<Uint8Array>;
  /** The options that every read must pass. See `pinReads`. */
  pinned: Partial<PinnedState>;
}

export function environmentOptions(path: string): RootDatabaseOptionsWithPath {
  return {
    ...OWNER_ONLY,
    path,
    noSubdir: true,
    maxDbs: 4,
    // An existing file keeps its page size.
    pageSize: STORE_PAGE_BYTES,
    encoding: "binary",
    // Use LMDB's standard commit, which is atomic and is durable by the time that it resolves.
    overlappingSync: false,
    // Disable automatic batching, with which a failed commit also rejects an internal promise that cannot be handled.
    eventTurnBatching: false,
  };
}

export function openEnvironment({ open }: LmdbLibrary, path: string): LmdbEnvironment {
  const root: RootDatabase<Buffer, Uint8Array> = open(environmentOptions(path));
  const bytes = { encoding: "binary", keyEncoding: "binary" } as const;
  // Keep the options in a variable to avoid a type error: the lmdb package documents `keyEncoder`,
  // but its typings omit it.
  const recordOptions = { encoding: "binary", keyEncoder: revisionKeys, encoder: new RecordViews() } as const;
  return {
    root,
    records: root.openDB("records", recordOptions),
    // The name is stored in the file, so it cannot change.
    stateItems: root.openDB("sessions", bytes),
    staged: root.openDB("staged", bytes),
    meta: root.openDB("meta", bytes),
    pinned: {},
  };
}

export function lastCommitOf({ root }: LmdbEnvironment): number {
  return (root.getStats() as FileStats).lastTxnId;
}

/** Returns the size of the file, and the number of its bytes that are in use. */
export function sizesOf({ root, records, stateItems, staged, meta, pinned }: LmdbEnvironment): FileSizes {
  if (pinned.sizes !== undefined) return pinned.sizes;
  const file = root.getStats() as FileStats;
  const trees = [file.free, ...[root, records, stateItems, staged, meta].map((tree) => tree.getStats())];
  const pages = (trees as TreeStats[]).map(
    ({ treeBranchPageCount, treeLeafPageCount, overflowPages }) =>
      treeBranchPageCount + treeLeafPageCount + overflowPages,
  );
  const { pageSize } = file.free;
  const used = pages.reduce((sum, count) => sum + count, 0);
  return { fileBytes: (file.lastPageNumber + 1) * pageSize, usedBytes: used * pageSize, pageBytes: pageSize };
}
