/** Runs one read of the disk when it is the caller's turn. */
export type DiskTurn = <Result>(read: () => Promise<Result>) => Promise<Result>;

/** The beginning of a range of revisions. It ends with the record that reaches either limit. */
export interface SpanToLoad {
  readonly first: number;
  readonly last: number;
  readonly limitRecords: number;
  readonly limitBytes: number;
}

/**
 * Brings parts of a `RecordStore` into the page cache without blocking the event loop. Loading never changes
 * what the store returns. It rejects only with StoreUnreadableError: the read that follows reports any damage.
 */
export interface RecordLoader {
  /** Whether a read is likely to wait for the disk. Any read of the store can turn this on. */
  readonly isCold: boolean;
  /** Whether the store has been closed, which can happen during a load. */
  readonly isClosed: boolean;
  /** The number of disk reads that may run at once. */
  readonly concurrency: number;
  /** Loads these records, which need not exist. */
  loadRecords(revisions: readonly number[], turn: DiskTurn): Promise<void>;
  /** Loads consecutive records, and returns the revision up to which a scan finds them loaded. */
  loadSpan(span: SpanToLoad, turn: DiskTurn): Promise<number>;
  /**
   * Loads the first of these ascending records, and what a commit reads in order to remove them. It stops when their
   * large values have reached `limitBytes`, or when they need many reads of the disk.
   * @returns the number of records that it has covered, which is at least one
   */
  loadForRemoval(revisions: readonly number[], limitBytes: number, turn: DiskTurn): Promise<number>;
  loadStateItems(turn: DiskTurn): Promise<void>;
}
