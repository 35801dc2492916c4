/** What one checkpoint adds to a `RecordStore`. */
export interface CheckpointWrites {
  /** The records of these revisions, both included; none when `lastRevision` is the smaller. */
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** Bytes of all these records together. */
  readonly recordBytes: number;
  /** @returns bytes that do not change before the commit has ended */
  recordAt(revision: number): Uint8Array;
  /** State of each session that changed; null: it is gone. The id is the latin1 form of its bytes. */
  readonly sessions: ReadonlyMap<string, Uint8Array | null>;
  /** Revisions whose records go away with it. Default: none. */
  readonly removed?: readonly number[];
  readonly meta: Uint8Array;
}

export interface StagedRecord {
  readonly revision: number;
  readonly item: Uint8Array;
}

/** What the last checkpoint holds besides its records. */
export interface CheckpointContent {
  readonly meta: Uint8Array;
  /** In no particular order. */
  readonly sessions: readonly Uint8Array[];
}

/** A second file that receives the live data of the first, and then replaces it. */
export interface RecordCopy {
  /** @throws CheckpointError (the promise) */
  add(records: readonly StagedRecord[]): Promise<void>;
  /**
   * All records are there: it gets the sessions and the meta item too, and takes the place of the first one,
   * as a whole or not at all. Nothing else may be written meanwhile.
   */
  replace(): Promise<void>;
  drop(): Promise<void>;
}

/**
 * The durable half of the store: records by revision, sessions by id, and one meta item, all opaque bytes.
 *
 * A checkpoint takes effect as a whole or not at all, whenever the process ends or the power fails. The
 * caller handles checksums, and must not overlap calls of `commit`, `stage` and `checkpoint`.
 */
export interface RecordStore {
  /** The file, for messages to people. */
  readonly path: string;
  /** As of the last checkpoint; undefined when there was none. */
  meta(): Uint8Array | undefined;
  /** Bytes of the caller's own; undefined when there is no such record. */
  record(revision: number): Uint8Array | undefined;
  /** The same without a copy, so that a large record costs no more than a small one. Valid until the next call. */
  view(revision: number): Uint8Array | undefined;
  /**
   * Calls `visit` for the records from `firstRevision` to `lastRevision` in order, those there are, until it
   * returns false; the bytes are valid during the call.
   */
  scan(
    firstRevision: number,
    lastRevision: number,
    visit: (revision: number, bytes: Uint8Array) => boolean,
  ): void;
  sessions(): ReadonlyMap<string, Uint8Array>;
  /** What `commit` has written last; undefined when there was none. Memory for it is taken in small steps. */
  checkpoint(): Promise<CheckpointContent | undefined>;
  /**
   * Durable when it resolves.
   * @throws CheckpointError (the promise); nothing of it has taken effect then
   */
  commit(writes: CheckpointWrites): Promise<void>;
  /**
   * Puts records where they do not count before a `commit` says so: after those of the last checkpoint.
   * Durable when it resolves. `scan` and `record` find them, also after a restart.
   * @throws CheckpointError (the promise)
   */
  stage(records: readonly StagedRecord[]): Promise<void>;
  /**
   * Removes the records after `revision`, which is that of the last checkpoint.
   * @throws CheckpointError (the promise)
   */
  unstage(revision: number): Promise<void>;
  /** Most of the file is free space. */
  readonly isLoose: boolean;
  /** @throws CheckpointError `ENOSPC` (the promise) when there is no room for two */
  beginCopy(): Promise<RecordCopy>;
  close(): Promise<void>;
}
