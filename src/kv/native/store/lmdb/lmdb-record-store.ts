/**
 * This folder implements `RecordStore` on LMDB, and guards against damaged files and full disks. Start reading at
 * `LmdbRecordStore.commit`, which writes a checkpoint.
 */

import { type FileHandle, open as openFile, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { setImmediate } from "node:timers/promises";
import { closing } from "../../../../base/closing.ts";
import { syncDirectory, syncOpenDirectory } from "../../../../base/os/sync.ts";
import { fromLatin1, toLatin1 } from "../../../protocol/model/latin1.ts";
import { viewOfPart } from "../../../record-format/byte-views.ts";
import { CHECKPOINT_SPARE_BYTES, STORE_PAGE_BYTES } from "../../policy.ts";
import { CheckpointError } from "../format/errors.ts";
import type {
  CheckpointContent,
  CheckpointWrites,
  RecordCopy,
  RecordStore,
  StagedRecord,
} from "../format/record-store.ts";
import { orDamaged } from "./lmdb-damage.ts";
import { environmentOptions, type LmdbEnvironment, openEnvironment, sizesOf } from "./lmdb-environment.ts";
import { requireLmdbFile, requireLockFile } from "./lmdb-file.ts";
import { type LmdbLibrary, loadLmdb } from "./lmdb-library.ts";
import { LmdbLoader } from "./lmdb-loader.ts";
import { LmdbWriter, type OnTransaction } from "./lmdb-writer.ts";
import { makeLmdbFile } from "./make-lmdb-file.ts";
import { readMeta, writeMeta } from "./meta-slot.ts";
import { requireWithinLimits } from "./process-limits.ts";
import { RecordWriter } from "./record-writer.ts";
import { SLICE_BYTES, SLICE_ITEMS, SLICE_RECORDS, type StoredStateItem, stateItemsAfter } from "./slices.ts";
import { hasPieces, type RecordLayout, wholeRecord } from "./split-records.ts";
import { copyOf, exceedsQuota, freeBytesAt, removeCopy } from "./store-directory.ts";
import { explainWriteFailure, requireFreeSpace } from "./write-failure.ts";

/** The minimum size of a file that is worth shrinking. */
const LOOSE_MIN_BYTES = 64 << 20;
/** The disk space that must remain free while the store's file and its copy both exist. */
const COPY_SPARE_BYTES = 512 << 20;
/** The disk space that is left to the log, if the file has free pages that split records can use instead. */
const SPLIT_BELOW_BYTES = 64 << 20;
/** The disk space that a checkpoint must leave if it records a compaction. Removing the history needs a few pages. */
const COMPACTING_SPARE_BYTES = 1 << 20;
/** An estimate of the tree pages that a small transaction copies. */
const TREE_BYTES = 16 * STORE_PAGE_BYTES;
/**
 * The most state items that are written with the meta item. Staging them would cost at least four more transactions.
 */
const UNSTAGED_STATE_ITEMS_MAX = 2 * SLICE_ITEMS;

/**
 * The key of a marker in the database "meta". A large checkpoint first writes its state items to the database "staged".
 * The marker exists from the commit of that checkpoint until they have been moved to their own database.
 */
const STAGED_KEY = Buffer.from([2]);
const REMOVED = Buffer.alloc(0);

/**
 * The store on disk: one LMDB environment (`idl/store.x`).
 *
 * A checkpoint is written as several small durable transactions, so that it blocks neither the event loop nor the disk
 * for long. The transaction that writes the meta item commits it atomically. Records beyond the meta item's revision
 * are ignored. State items have no revision, so they are written with the meta item. If there are too many for that,
 * they are staged in a separate database until the commit.
 */
export class LmdbRecordStore implements RecordStore {
  readonly path: string;
  readonly loader: LmdbLoader;
  private readonly lmdb: LmdbLibrary;
  private file: LmdbEnvironment;
  private readonly freeBytes: () => Promise<number>;
  private readonly requireHeld: () => void;
  private readonly onTransaction: OnTransaction;
  private readonly writer: LmdbWriter;

  /**
   * Opens or creates the file at `path`. The caller must hold the data directory's lock.
   * @param freeBytes returns the free disk space. By default, it queries the file system.
   * @param requireHeld throws if the directory lock has been lost. It is called before each transaction.
   * @param onTransaction called when a transaction or a disk read starts, with a promise that settles when it has ended
   */
  static async open(
    path: string,
    freeBytes: () => Promise<number> = () => freeBytesAt(path),
    requireHeld: () => void = () => {},
    onTransaction: OnTransaction = () => {},
  ): Promise<LmdbRecordStore> {
    const lmdb = await loadLmdb();
    await removeCopy(path);
    await requireLmdbFile(path);
    await requireLockFile(`${path}-lock`);
    requireHeld();
    await makeLmdbFile(lmdb, path, environmentOptions(path));
    const create = (handle: FileHandle): LmdbRecordStore =>
      new LmdbRecordStore(lmdb, path, handle, freeBytes, requireHeld, onTransaction);
    const store = await withHandle(path, (handle) => orDamaged(path, null, () => create(handle)));
    await using undo = new AsyncDisposableStack();
    undo.defer(() => store.close());
    // LMDB does not sync the directory after creating its file.
    await syncDirectory(dirname(path));
    if (store.hasStagedStateItems()) await store.applyStagedStateItems();
    undo.move();
    return store;
  }

  private constructor(
    lmdb: LmdbLibrary,
    path: string,
    handle: FileHandle,
    freeBytes: () => Promise<number>,
    requireHeld: () => void,
    onTransaction: OnTransaction,
  ) {
    this.path = path;
    this.freeBytes = freeBytes;
    this.requireHeld = requireHeld;
    this.onTransaction = onTransaction;
    this.lmdb = lmdb;
    this.file = openEnvironment(lmdb, path);
    this.loader = new LmdbLoader(path, handle, sizesOf(this.file).pageBytes, onTransaction);
    this.writer = new LmdbWriter({
      lmdb,
      path,
      file: () => this.file,
      freeBytes,
      requireHeld,
      onTransaction,
    });
  }

  meta(): Uint8Array | undefined {
    return orDamaged(this.path, null, () => readMeta(this.file));
  }

  record(revision: number): Uint8Array | undefined {
    return orDamaged(this.path, revision, () => {
      const stored = this.file.records.getBinary(revision, this.file.pinned);
      return stored && wholeRecord(this.file, revision, stored);
    });
  }

  view(revision: number): Uint8Array | undefined {
    const { mode } = this.loader;
    const beganMs = mode.nowMs();
    const bytes = orDamaged(this.path, revision, () => {
      const stored = this.file.records.getBinaryFast(revision, this.file.pinned);
      return stored && wholeRecord(this.file, revision, stored);
    });
    mode.noteRead(beganMs);
    // The lmdb package returns a larger shared buffer with an overridden `length`, so create a real view.
    return bytes && viewOfPart(bytes, 0);
  }

  scan(
    firstRevision: number,
    lastRevision: number,
    visit: (revision: number, bytes: Uint8Array) => boolean,
  ): void {
    const { mode } = this.loader;
    let lastMs = mode.nowMs();
    orDamaged(this.path, null, () => {
      for (const { key, value } of this.file.records.getRange({
        ...this.file.pinned,
        start: firstRevision,
        end: lastRevision + 1,
      })) {
        lastMs = mode.noteRead(lastMs);
        if (!visit(key, wholeRecord(this.file, key, value))) return;
      }
    });
  }

  stateItems(): ReadonlyMap<string, Uint8Array> {
    return orDamaged(this.path, null, () => {
      const stateItems = new Map<string, Uint8Array>();
      for (const { key, value } of this.file.stateItems.getRange({ ...this.file.pinned }))
        stateItems.set(toLatin1(key), value);
      return stateItems;
    });
  }

  async checkpoint(): Promise<CheckpointContent | undefined> {
    if (this.hasStagedStateItems()) await this.applyStagedStateItems();
    const meta = this.meta();
    if (meta === undefined) return undefined;
    const stateItems: Uint8Array[] = [];
    for (let last: Uint8Array | undefined; ;) {
      const slice = this.sliceAfter(this.file.stateItems, last);
      if (slice.length === 0) return { meta, stateItems };
      for (const { value } of slice) stateItems.push(value);
      last = slice[slice.length - 1]!.key;
      await setImmediate();
    }
  }

  async stage(records: readonly StagedRecord[]): Promise<void> {
    const recordBytes = records.reduce((bytes, { item }) => bytes + item.length, 0);
    const layout = await this.requireRoomFor(recordBytes);
    try {
      await this.putRecords(
        records.length,
        (at) => records[at]!.revision,
        (at) => records[at]!.item,
        layout,
      );
    } catch (error) {
      throw await this.explain(error);
    }
  }

  async unstage(revision: number): Promise<void> {
    for (;;) {
      const staged: number[] = [];
      this.scan(revision + 1, Number.MAX_SAFE_INTEGER - 1, (one) => staged.push(one) < SLICE_ITEMS);
      if (staged.length === 0) return;
      await this.transaction(() => {
        this.removeRecords(staged);
      });
    }
  }

  async commit(writes: CheckpointWrites): Promise<void> {
    let stateItemBytes = 0;
    for (const state of writes.stateItems.values()) stateItemBytes += state?.length ?? 0;
    // Check for free disk space, except when removing records, which frees more space than it needs.
    const spareBytes = writes.isCompacting ? COMPACTING_SPARE_BYTES : CHECKPOINT_SPARE_BYTES;
    const layout =
      writes.removed === undefined
        ? await this.requireRoomFor(writes.recordBytes + 2 * stateItemBytes, spareBytes)
        : "whole";
    const isStaged = writes.stateItems.size > UNSTAGED_STATE_ITEMS_MAX || stateItemBytes > SLICE_BYTES;
    try {
      if (this.hasStagedStateItems()) await this.applyStagedStateItems();
      const { firstRevision, lastRevision, recordAt } = writes;
      await this.putRecords(
        lastRevision - firstRevision + 1,
        (at) => firstRevision + at,
        (at) => recordAt(firstRevision + at),
        layout,
      );
      if (isStaged) await this.stageStateItems(writes.stateItems);
      await this.transaction(() => {
        if (writes.removed !== undefined) this.removeRecords(writes.removed);
        writeMeta(this.file, writes.meta);
        if (isStaged) this.file.meta.put(STAGED_KEY, REMOVED);
        else
          for (const [id, state] of writes.stateItems) this.writeStateItem(fromLatin1(id), state ?? REMOVED);
      });
    } catch (error) {
      throw await this.explain(error);
    }
    // The checkpoint is now committed. If moving the staged state items fails, it is retried later.
    if (isStaged) await this.applyStagedStateItems().catch(() => {});
  }

  get hasSplitRecords(): boolean {
    return hasPieces(this.file);
  }

  get reusableBytes(): number {
    const { fileBytes, usedBytes } = sizesOf(this.file);
    return fileBytes - usedBytes;
  }

  get isLoose(): boolean {
    const { fileBytes, usedBytes } = sizesOf(this.file);
    return fileBytes >= LOOSE_MIN_BYTES && usedBytes * 2 < fileBytes;
  }

  async beginCopy(): Promise<RecordCopy> {
    const { usedBytes, pageBytes } = sizesOf(this.file);
    // At worst, a value that has three pages of 4 KiB needs two of 8 KiB.
    const copyBytes = pageBytes < STORE_PAGE_BYTES ? Math.ceil((4 * usedBytes) / 3) : usedBytes;
    requireFreeSpace(this.path, copyBytes + COPY_SPARE_BYTES, await this.freeBytes());
    const copy = await this.createCopy().catch(async (error: unknown) => {
      throw await this.explain(error);
    });
    return {
      add: (records) => copy.stage(records),
      replace: async () => {
        try {
          await this.replaceBy(copy);
        } catch (error) {
          // A failure after the rename is fatal, because it is unknown whether a restart would find the old file or the
          // copy.
          const isHalfDone = copy.file === this.file;
          if (isHalfDone) throw new CheckpointError("EIO", `${this.path}: it could not be replaced`, error);
          throw await this.explain(error);
        }
      },
      drop: async () => {
        if (copy.file === this.file) return;
        await copy.close();
        await removeCopy(this.path);
      },
    };
  }

  async close(): Promise<void> {
    await this.writer.idle();
    await this.loader.close();
    await this.file.root.close();
  }

  private async createCopy(): Promise<LmdbRecordStore> {
    const path = copyOf(this.path);
    await removeCopy(this.path);
    // Check the disk quota first, because LMDB writes its lock file through a memory map, where a
    // lack of space raises SIGBUS.
    if (await exceedsQuota(this.path, CHECKPOINT_SPARE_BYTES))
      throw new CheckpointError("ENOSPC", `${path}: the disk quota is exceeded`);
    await makeLmdbFile(this.lmdb, path, environmentOptions(path));
    const { lmdb, freeBytes, requireHeld, onTransaction } = this;
    return withHandle(
      path,
      (handle) => new LmdbRecordStore(lmdb, path, handle, freeBytes, requireHeld, onTransaction),
    );
  }

  /**
   * Completes the copy with the state items and metadata, and renames it over this store's file while both are open.
   */
  private async replaceBy(copy: LmdbRecordStore): Promise<void> {
    if (this.hasStagedStateItems()) await this.applyStagedStateItems();
    for (let last: Uint8Array | undefined; ;) {
      const slice = this.sliceAfter(this.file.stateItems, last);
      if (slice.length === 0) break;
      await copy.transaction(() => {
        for (const { key, value } of slice) copy.file.stateItems.put(key, value);
      });
      last = slice[slice.length - 1]!.key;
    }
    await copy.transaction(() => {
      writeMeta(copy.file, this.meta()!);
    });
    this.requireHeld();
    const before = this.file;
    // Keep a handle to the old file, so that its last close runs in the thread pool. That close frees the file's space,
    // which would block the event loop.
    let last: FileHandle | undefined;
    try {
      // Open the directory first, because a lack of file descriptors after the rename would be fatal.
      await using directory = closing(await openFile(dirname(this.path), "r"));
      await rename(copy.path, this.path);
      this.file = copy.file;
      last = this.loader.takeFileOf(copy.loader);
      await syncOpenDirectory(directory);
      await before.root.close();
    } finally {
      void last?.close().catch(() => {});
    }
  }

  private async putRecords(
    count: number,
    revisionAt: (at: number) => number,
    itemAt: (at: number) => Uint8Array,
    layout: RecordLayout,
  ): Promise<void> {
    for (let at = 0; at < count;) {
      let hasStoredAll: Promise<boolean> | undefined;
      await this.transaction(() => {
        const writer = new RecordWriter(this.file, layout);
        const end = Math.min(count, at + SLICE_RECORDS);
        for (let bytes = 0; at < end && bytes < SLICE_BYTES; at++) {
          const item = itemAt(at);
          writer.put(revisionAt(at), item);
          bytes += item.length;
        }
        hasStoredAll = writer.hasStoredAll();
      });
      if (!(await hasStoredAll))
        throw new CheckpointError(
          "EIO",
          `${this.path}: LMDB did not store all records up to revision ${revisionAt(at - 1)}`,
        );
    }
  }

  private removeRecords(revisions: readonly number[]): void {
    const writer = new RecordWriter(this.file);
    for (const revision of revisions) writer.remove(revision);
  }

  private async stageStateItems(stateItems: ReadonlyMap<string, Uint8Array | null>): Promise<void> {
    // Clear any staged state items that a failed checkpoint left behind.
    await this.transaction(() => {
      this.file.staged.clearAsync();
    });
    const iterator = stateItems[Symbol.iterator]();
    let next = iterator.next();
    while (next.done !== true) {
      await this.transaction(() => {
        let bytes = 0;
        for (let items = 0; items < SLICE_ITEMS && bytes < SLICE_BYTES && next.done !== true; items++) {
          const [id, state] = next.value;
          this.file.staged.put(fromLatin1(id), state ?? REMOVED);
          bytes += state?.length ?? 0;
          next = iterator.next();
        }
      });
    }
  }

  private sliceAfter(
    stateItems: LmdbEnvironment["stateItems"],
    id: Uint8Array | undefined,
  ): StoredStateItem[] {
    return orDamaged(this.path, null, () => stateItemsAfter(this.file, stateItems, id));
  }

  private hasStagedStateItems(): boolean {
    return orDamaged(
      this.path,
      null,
      () => this.file.meta.getBinary(STAGED_KEY, this.file.pinned) !== undefined,
    );
  }

  /** Moves the staged state items into their own database. It is idempotent, and can be repeated after a crash. */
  private async applyStagedStateItems(): Promise<void> {
    for (let last: Uint8Array | undefined; ;) {
      const slice = this.sliceAfter(this.file.staged, last);
      if (slice.length === 0) break;
      await this.transaction(() => {
        for (const { key, value } of slice) this.writeStateItem(key, value);
      });
      last = slice[slice.length - 1]!.key;
    }
    await this.transaction(() => {
      this.file.meta.remove(STAGED_KEY);
      this.file.staged.clearAsync();
    });
  }

  private writeStateItem(id: Uint8Array, state: Uint8Array): void {
    if (state.length === 0) this.file.stateItems.remove(id);
    else this.file.stateItems.put(id, state);
  }

  /** Runs the puts and removals of `write` as one durable transaction. */
  private transaction(write: () => void): Promise<void> {
    return this.writer.transaction(write).finally(() => this.loader.forgetPages());
  }

  /** Returns the layout with which records of this total size fit. Rejects with CheckpointError if they do not. */
  private async requireRoomFor(
    recordBytes: number,
    spareBytes: number = CHECKPOINT_SPARE_BYTES,
  ): Promise<RecordLayout> {
    const free = await this.freeBytes();
    const { fileBytes, usedBytes } = sizesOf(this.file);
    const mustGrow = recordBytes + TREE_BYTES > fileBytes - usedBytes;
    if (mustGrow) requireWithinLimits(this.path, recordBytes);
    const hasGaps = fileBytes - usedBytes >= SLICE_BYTES;
    const layout = hasGaps && free < recordBytes + SPLIT_BELOW_BYTES ? "split" : "whole";
    if (free >= recordBytes + CHECKPOINT_SPARE_BYTES) return layout;
    if (mustGrow) requireFreeSpace(this.path, recordBytes, free, spareBytes);
    // Commit a transaction that changes nothing, because LMDB reuses the pages that a commit has
    // freed only after one more commit.
    await this.transaction(() => {
      const meta = this.meta();
      if (meta !== undefined) writeMeta(this.file, meta);
    });
    return layout;
  }

  private explain(error: unknown): Promise<Error> {
    return explainWriteFailure(error, this.path, this.freeBytes);
  }
}

/** Opens a file for the store that `create` returns, which then owns the handle. */
async function withHandle(
  path: string,
  create: (handle: FileHandle) => LmdbRecordStore,
): Promise<LmdbRecordStore> {
  await using undo = new AsyncDisposableStack();
  const store = create(undo.use(closing(await openFile(path, "r"))));
  undo.move();
  return store;
}
