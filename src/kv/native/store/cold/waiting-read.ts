import type { Change } from "../../../record-format/change-codec.ts";
import {
  COLD_BATCH_RECORDS,
  COLD_ROUND_BYTES,
  COLD_SMALL_READ_BYTES,
  COLD_UNCOPIED_RECORDS,
} from "../../policy.ts";
import type { DiskTurn, RecordLoader, SpanToLoad } from "../format/record-loader.ts";
import type { RecordStore } from "../format/record-store.ts";
import type { DiskQueue, Reader } from "./disk-queue.ts";
import type { RecordsNeeded } from "./records-needed.ts";

interface LoadedRecord {
  /** The record, or undefined if it is to be read from the page cache. */
  readonly copy: Uint8Array | undefined;
  wasRead: boolean;
}

/** The factor by which the batches of a round grow. The first is small, because the size of the records is unknown. */
const BATCH_GROWTH = 8;
/** The least memory that a copy is assumed to take. It also limits the number of disk reads in a small read. */
const COPY_BYTES_MIN = 512;

/** What has been loaded for one interrupted read. Each attempt of that read gets further than the one before. */
export class WaitingRead {
  private readonly records: RecordStore;
  private readonly loader: RecordLoader;
  readonly reader: Reader;
  private readonly turn: DiskTurn;
  private readonly queue: DiskQueue;
  private readonly loaded = new Map<number, LoadedRecord>();
  private readonly outlines = new Map<number, Change>();
  private spans: { readonly first: number; readonly last: number }[] = [];
  /** The memory that this read has for copies, or waits for. A round's memory suffices for any read. */
  private reservedBytes = 0;

  constructor(records: RecordStore, queue: DiskQueue, reader: Reader) {
    this.records = records;
    this.loader = records.loader!;
    this.reader = reader;
    this.turn = queue.turnsOf(reader);
    this.queue = queue;
  }

  has(revision: number): boolean {
    return this.loaded.has(revision);
  }

  /** Returns a record that has been loaded, like `RecordStore.view`. */
  view(revision: number): Uint8Array | undefined {
    const record = this.loaded.get(revision)!;
    record.wasRead = true;
    return record.copy ?? this.records.view(revision);
  }

  outlineOf(revision: number): Change | undefined {
    return this.outlines.get(revision);
  }

  /** Replaces a large record by its change without the value, for a read that may pass any number of them. */
  keepOutline(revision: number, outline: Change): void {
    this.outlines.set(revision, outline);
    // The next round drops the record, unless its value is read before then.
    const record = this.loaded.get(revision);
    if (record !== undefined) record.wasRead = false;
  }

  /** Returns the revision up to which a scan from `first` finds its records loaded. It is less than `first` if none is. */
  loadedThrough(first: number): number {
    let through = first - 1;
    for (const span of this.spans) if (span.first <= through + 1) through = Math.max(through, span.last);
    return through;
  }

  /** Resolves when the read should be attempted again. Rejects with StoreDamagedError. */
  load({ wanted }: RecordsNeeded): Promise<void> {
    if ("first" in wanted) return this.loadSpan(wanted);
    if (this.reservedBytes > 0) return this.copy(wanted);
    if (this.loaded.size + wanted.length <= COLD_UNCOPIED_RECORDS) return this.loadIntoPageCache(wanted);
    // The page cache may not keep the records so far for as long as this read takes.
    this.release();
    return this.reserve(wanted.length * COPY_BYTES_MIN) ?? this.copy(wanted);
  }

  /** Frees all that has been loaded. The read can start again afterwards. Do not call it during `load`. */
  release(): void {
    this.loaded.clear();
    this.outlines.clear();
    this.spans = [];
    this.releaseMemory();
  }

  private releaseMemory(): void {
    const { queue, reader, reservedBytes } = this;
    this.reservedBytes = 0;
    if (reservedBytes > 0) queue.copyMemoryFor(reader, reservedBytes).release(reader, reservedBytes);
  }

  /**
   * Makes sure of the memory for this many bytes of copies. If it must wait, it first drops the copies, so that two reads
   * cannot wait for each other, and returns a promise. The next attempt then finds out what is needed by that time.
   */
  private reserve(neededBytes: number): Promise<void> | undefined {
    const { queue, reader, reservedBytes } = this;
    if (Math.min(neededBytes, COLD_ROUND_BYTES) <= reservedBytes) return undefined;
    const smallBytes = Math.min(2 * Math.ceil(neededBytes), COLD_SMALL_READ_BYTES);
    const bytes = neededBytes <= smallBytes ? smallBytes : COLD_ROUND_BYTES;
    const memory = queue.copyMemoryFor(reader, bytes);
    this.releaseMemory();
    const isTaken = memory.tryToTake(reader, bytes);
    if (!isTaken) this.release();
    this.reservedBytes = bytes;
    return isTaken ? undefined : memory.take(reader, bytes);
  }

  private async loadSpan(span: SpanToLoad): Promise<void> {
    const last = await this.loader.loadSpan(span, this.turn);
    this.spans.push({ first: span.first, last });
    this.spans.sort((a, b) => a.first - b.first);
  }

  private async loadIntoPageCache(revisions: readonly number[]): Promise<void> {
    await this.loader.loadRecords(revisions, this.turn);
    for (const revision of revisions) this.loaded.set(revision, { copy: undefined, wasRead: false });
  }

  /** Loads and copies the first record, and as many of the others as fit into one round. */
  private async copy(revisions: readonly number[]): Promise<void> {
    const wanted = new Set(revisions);
    let leftBytes = COLD_ROUND_BYTES - this.dropUnreadExcept(wanted);
    const missing = [...wanted].filter((revision) => !this.loaded.has(revision));
    let heldBytes = 0;
    for (const { copy } of this.loaded.values()) heldBytes += memoryOf(copy);
    const wantedCount = this.loaded.size + missing.length;
    let largestBytes = 1;
    let count = 1;
    while (count > 0 && missing.length > 0) {
      const batch = missing.splice(0, count);
      await this.loader.loadRecords(batch, this.turn);
      if (this.loader.isClosed) return;
      for (const revision of batch) {
        const copy = this.records.record(revision);
        this.loaded.set(revision, { copy, wasRead: false });
        heldBytes += memoryOf(copy);
        const waiting = this.reserve((heldBytes / this.loaded.size) * wantedCount);
        if (waiting !== undefined) return waiting;
        largestBytes = Math.max(largestBytes, copy?.length ?? 0);
        leftBytes -= copy?.length ?? 0;
        if (leftBytes <= 0) return;
      }
      count = Math.min(BATCH_GROWTH * count, COLD_BATCH_RECORDS, Math.ceil(leftBytes / largestBytes));
    }
  }

  /** Drops the records that were expected in vain. Returns the size of the unread records that remain. */
  private dropUnreadExcept(wanted: ReadonlySet<number>): number {
    let keptBytes = 0;
    for (const [revision, { copy, wasRead }] of this.loaded) {
      if (wasRead) continue;
      if (wanted.has(revision)) keptBytes += copy?.length ?? 0;
      else this.loaded.delete(revision);
    }
    return keptBytes;
  }
}

function memoryOf(copy: Uint8Array | undefined): number {
  return Math.max(copy?.length ?? 0, COPY_BYTES_MIN);
}
