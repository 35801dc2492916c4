/**
 * This folder defines what the store keeps on disk besides its records, which `src/kv/record-format/` encodes. Start
 * reading at `RecordStore`, the interface to the disk, and then `meta-item.ts`.
 */
import type { RecordLoader } from "./record-loader.ts";

/** What one checkpoint adds to a `RecordStore`. */
export interface CheckpointWrites {
  /** The inclusive range of revisions to write. It is empty if `lastRevision` is less than `firstRevision`. */
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The total size of the records to write. */
  readonly recordBytes: number;
  /** Returns an encoded record. Its bytes must not change until the commit has ended. */
  recordAt(revision: number): Uint8Array;
  /** The new state of each changed state item, or null if it was removed. The keys are the ids as latin1 strings. */
  readonly stateItems: ReadonlyMap<string, Uint8Array | null>;
  /** The revisions of the records to delete in the same commit. Default: none. */
  readonly removed?: readonly number[];
  /** Whether the checkpoint records a new compaction, and so may use the last of the disk space. Default: false. */
  readonly isCompacting?: boolean;
  readonly meta: Uint8Array;
}

export interface StagedRecord {
  readonly revision: number;
  readonly item: Uint8Array;
}

/** What the last checkpoint holds besides its records. */
export interface CheckpointContent {
  readonly meta: Uint8Array;
  /** The encoded state items, in no particular order. */
  readonly stateItems: readonly Uint8Array[];
}

/** A second file that receives the live data of the first, and then replaces it. */
export interface RecordCopy {
  /** Writes records to the copy. Rejects with CheckpointError on failure. */
  add(records: readonly StagedRecord[]): Promise<void>;
  /**
   * Copies the state items and metadata, and atomically replaces the original file. Call it after all records have been
   * added. No other write may run meanwhile.
   */
  replace(): Promise<void>;
  drop(): Promise<void>;
}

/**
 * The durable half of the store: records by revision, state items by id, and one meta item, all opaque bytes.
 *
 * A checkpoint takes effect as a whole or not at all, whenever the process ends or the power fails. The
 * caller handles checksums, and must not overlap calls of `commit`, `stage` and `checkpoint`.
 */
export interface RecordStore {
  /** The path of the store's file, for error messages. */
  readonly path: string;
  /** Loads records ahead of their reads. A store that never waits for a disk has no loader. */
  readonly loader?: RecordLoader | undefined;
  /** Returns the last checkpoint's metadata, or undefined if there is no checkpoint. */
  meta(): Uint8Array | undefined;
  /** Returns a copy of a record, or undefined if it does not exist. */
  record(revision: number): Uint8Array | undefined;
  /** Like `record`, but returns a view instead of allocating a copy. The view is valid until the next call. */
  view(revision: number): Uint8Array | undefined;
  /**
   * Calls `visit` for each existing record from `firstRevision` to `lastRevision`, in order, until it returns false.
   * The bytes are valid only during that call.
   */
  scan(
    firstRevision: number,
    lastRevision: number,
    visit: (revision: number, bytes: Uint8Array) => boolean,
  ): void;
  /** Returns a copy of each state item, which the caller may keep and modify. */
  stateItems(): ReadonlyMap<string, Uint8Array>;
  /**
   * Reads the last checkpoint's metadata and state items in small steps. Returns undefined if there is no checkpoint.
   */
  checkpoint(): Promise<CheckpointContent | undefined>;
  /** Writes a checkpoint, and resolves when it is durable. If it rejects with CheckpointError, it had no effect. */
  commit(writes: CheckpointWrites): Promise<void>;
  /**
   * Durably writes records that follow the last checkpoint. They become part of the store only when a `commit` covers
   * them, but `scan` and `record` already find them, even after a restart. Rejects with CheckpointError.
   */
  stage(records: readonly StagedRecord[]): Promise<void>;
  /** Removes the staged records after `revision`, the last checkpoint's revision. Rejects with CheckpointError. */
  unstage(revision: number): Promise<void>;
  /** The free space within the file, which later checkpoints can use. */
  readonly reusableBytes: number;
  /** Whether a full disk has made the store write some records in pieces. Default: false. */
  readonly hasSplitRecords?: boolean;
  /** Most of the file is free space. */
  readonly isLoose: boolean;
  /** Creates an empty second file. Rejects with CheckpointError `ENOSPC` if a copy would not fit on the disk. */
  beginCopy(): Promise<RecordCopy>;
  close(): Promise<void>;
}
