/**
 * This folder is the multi-version key-value store, with etcd's data model (`idl/kv.x`), and its checkpoints,
 * compaction and snapshots. Start reading at `MvccStore.putAt` and `MvccStore.checkpoint`.
 *
 * Each change advances the store's revision and creates one record. The key index, in memory, maps each key to the
 * revisions that changed it. A record stays in memory until a checkpoint has written it to the record store.
 */

import { allAtOnce, type Steps } from "../../../base/steps.ts";
import type { StoreOrigin } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import type { DiskFile } from "../../platform/ports.ts";
import { keysLeft, type ListQuery } from "../../protocol/model/list-query.ts";
import type { KeyChange, LocatedKey, Pair } from "../../protocol/model/pairs.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { isLeap, leapTo } from "../../record-format/leap.ts";
import { type MissingHistory, NOTHING_MISSING, RecordChain } from "../../record-format/record-chain.ts";
import { checksumOf, recordBytes } from "../../record-format/record-codec.ts";
import type { StoreHash } from "../../record-format/store-hash.ts";
import { changeTo, isLast, stateAfter } from "./change.ts";
import { ChangeReader } from "./change-reader.ts";
import {
  type CheckpointPosition,
  CheckpointWriter,
  type DuePosition,
  type StateItemChange,
} from "./checkpoint-writer.ts";
import { ColdReads } from "./cold/cold-reads.ts";
import { BACKGROUND } from "./cold/disk-queue.ts";
import { DeletionsLostError, StoreDamagedError } from "./format/errors.ts";
import type { RecordStore } from "./format/record-store.ts";
import { IncomingSnapshot } from "./incoming-snapshot.ts";
import { type ImageWriting, writeKeyImage } from "./index/key-image.ts";
import type { KeyIndex } from "./index/key-index.ts";
import type { LockEntryOrder } from "./index/lock-entry-order.ts";
import { ListSearch } from "./list-search.ts";
import { OutgoingSnapshot } from "./outgoing-snapshot.ts";
import { PastReaders } from "./past-readers.ts";
import { RecentHashes } from "./recent-hashes.ts";
import { RecentRecords } from "./recent-records.ts";
import { RecordCache } from "./record-cache.ts";
import type { HashedSpan } from "./record-check.ts";
import { type RecoveredStore, type RecoveryOptions, recordOrDamaged, recoverStore } from "./recover-store.ts";
import { SpaceReclaimer } from "./space-reclaimer.ts";
import { SpanChanges } from "./span-changes.ts";

/** The maximum number of snapshot records to load in one step, which takes a few milliseconds. */
const CATCH_UP_RECORDS = 1000;
const SMALL_CACHE_BYTES = 32 << 10;

export class MvccStore {
  /** The log position of the checkpoint from which the store was opened. */
  readonly recovered: RecoveredStore["position"];
  /** The origin of the checkpoint found at startup if it was a snapshot, or null if this server wrote it. */
  readonly recoveredOrigin: StoreOrigin | null;
  /** The revision of the saved key index that was loaded at startup, or 0 if the index was rebuilt from the records. */
  readonly imageRevision: number;
  /** The state items in the checkpoint found at startup. The state machine removes them, to free their memory. */
  readonly recoveredStateItems: RecoveredStore["stateItems"];
  readonly reclaimer: SpaceReclaimer;
  readonly hashes: RecentHashes = new RecentHashes();
  readonly pastReaders: PastReaders = new PastReaders();
  /** Runs reads so that they do not block while they wait for the disk. */
  readonly cold: ColdReads;
  readonly changes: ChangeReader;
  readonly spans: SpanChanges;
  private readonly records: RecordStore;
  private readonly index: KeyIndex;
  private readonly checkpoints: CheckpointWriter;
  private rollingHash: StoreHash;
  private compacted: number;
  private recent: RecentRecords;
  private currentRevision: number;
  /** The total size of all existing records. */
  private recordsBytes: number;
  /** The revision of the last local checkpoint, ignoring snapshots. Record sizes have been counted up to it. */
  private ownRevision: number;
  /** The next snapshot record to add to `recordsBytes`, among those that were already in memory. */
  private nextCounted = 1;
  private removedBytes = 0;
  /** Verifies an installed snapshot's records while `catchUp` loads them. It is null at other times. */
  private snapshotChain: RecordChain | null = null;

  /**
   * Reads all records once, to rebuild the key index and to check them.
   *
   * @throws StoreDamagedError, StoreTooLargeError
   */
  static open(records: RecordStore, options: RecoveryOptions = {}): MvccStore {
    return allAtOnce(MvccStore.opening(records, options));
  }

  /** Like `open`, but yields between steps so that the caller can do other work. */
  static *opening(records: RecordStore, options: RecoveryOptions = {}): Steps<MvccStore> {
    return new MvccStore(records, yield* recoverStore(records, options), options);
  }

  private constructor(records: RecordStore, recovered: RecoveredStore, options: RecoveryOptions) {
    const { purgedMin, cacheBytes = SMALL_CACHE_BYTES } = options;
    this.records = records;
    this.recovered = recovered.position;
    this.recoveredOrigin = recovered.origin;
    this.recoveredStateItems = recovered.stateItems;
    this.imageRevision = recovered.imageRevision;
    this.index = recovered.index;
    this.rollingHash = recovered.hash;
    this.currentRevision = recovered.revision;
    this.recordsBytes = recovered.meta.history.recordBytes;
    this.ownRevision = recovered.revision;
    this.recent = new RecentRecords(recovered.revision + 1);
    this.cold = new ColdReads(records);
    this.changes = new ChangeReader(
      this.cold,
      new RecordCache(cacheBytes),
      () => this.recent,
      () => this.oldestRevision,
    );
    this.spans = new SpanChanges({ index: this.index, changes: this.changes, now: () => this });
    this.checkpoints = new CheckpointWriter(records, this.cold, recovered);
    const onRemoved = (bytes: number): void => {
      this.recordsBytes -= bytes;
      this.removedBytes += bytes;
    };
    this.reclaimer = new SpaceReclaimer(
      records,
      this.cold,
      this.checkpoints,
      this.index,
      recovered.marks,
      onRemoved,
      purgedMin,
    );
    this.compacted = recovered.meta.history.compacted;
    this.hashes.note(recovered.revision, this.hash);
  }

  /** The revision of the latest change, or 0 if the store has never been changed. */
  get revision(): number {
    return this.currentRevision;
  }

  /** The oldest revision that can be read, or 0 if no history has been compacted. */
  get oldestRevision(): number {
    return this.compacted > 1 ? this.compacted : 0;
  }

  /** A 53-bit hash of the store's history. If two servers differ in it at the same revision, one is damaged. */
  get hash(): number {
    return this.rollingHash.value;
  }

  /** The number of keys that currently exist. */
  get keyCount(): number {
    return this.index.liveCount;
  }

  /** A hash of the keys that currently exist. It does not depend on their earlier history. */
  get liveHash(): number {
    return this.index.liveHash;
  }

  /** The disk size of deletions that are not purged yet: history that compaction alone does not free. */
  get deletedBytes(): number {
    return this.index.deletedBytes;
  }

  /** All keys in the index, including deleted ones that are not purged yet. */
  get keysEver(): number {
    return this.index.size;
  }

  /** The disk size of existing keys and their values: the same on every server. */
  get liveBytes(): number {
    return this.index.liveBytes;
  }

  /** The disk size of the old values and deletions that this server has not removed yet. */
  get historyBytes(): number {
    return Math.max(0, this.recordsBytes - this.liveBytes);
  }

  /** `historyBytes`, plus the bytes that have been removed since the store was opened. */
  get historyBytesEver(): number {
    return this.historyBytes + this.removedBytes;
  }

  /** The part of `historyBytes` that has been compacted and awaits removal. It is estimated from the revisions. */
  get compactedBytes(): number {
    const { cleanedRevision } = this.reclaimer;
    if (this.oldestRevision <= cleanedRevision) return 0;
    const share = (this.oldestRevision - cleanedRevision) / (this.currentRevision - cleanedRevision);
    return Math.round(Math.min(1, share) * Math.max(0, this.historyBytes - this.deletedBytes));
  }

  /** The memory used by the key index. */
  get indexBytes(): number {
    return this.index.bytes;
  }

  /** The further memory that the index holds, which deleted keys have left for new ones. */
  get indexGapBytes(): number {
    return this.index.entries.arena.gapBytes;
  }

  /** The part of `indexBytes` for earlier versions and deleted keys. */
  get historyIndexBytes(): number {
    return this.index.chains.sizeBytes + this.index.deletedMemoryBytes;
  }

  /** Bytes in memory that wait for a checkpoint. Grows for as long as checkpoints fail: the owner sets the limit. */
  get uncheckpointedBytes(): number {
    return this.recent.sizeBytes;
  }

  /** The free space within the store's file, which later checkpoints can use. */
  get reusableBytes(): number {
    return this.records.reusableBytes;
  }

  /** Whether the file has store format 5. */
  get hasSplitRecords(): boolean {
    return this.records.hasSplitRecords === true;
  }

  get lockEntries(): Pick<LockEntryOrder, "size" | "count" | "withLength"> {
    return this.index.lockEntries;
  }

  /** Rebuilds `lockEntries` after the leases have been loaded. See `KeyIndex.findLockEntries`. */
  findLockEntries(count: number, oldest: number, isLockEntry: (record: number) => boolean): void {
    this.index.findLockEntries(count, oldest, isLockEntry);
  }

  /** Like `putAt`, for a new key that is a lock entry. Returns its revision. */
  putLockEntry(at: LocatedKey, value: Uint8Array): number {
    const { revision } = this.putAt(at, value);
    this.index.markLatestAsLockEntry();
    return revision;
  }

  /** Looks up a key in the index, without reading the disk. The result is valid until the next write. */
  locate(key: Uint8Array): LocatedKey {
    const { index } = this;
    const hash = index.hashOf(key);
    const ref = index.find(key, hash);
    return { key, ref, modRevision: index.exists(ref) ? index.entries.modRevision(ref) : 0, hash };
  }

  /**
   * The key whose last change is this record. Its value is not read.
   * @throws StoreDamagedError
   */
  locateByRecord(record: number): LocatedKey {
    const at = this.locate(Uint8Array.from(this.changes.glance(record).key));
    if (this.recordAt(at) === record) return at;
    throw new StoreDamagedError(this.records.path, record, "the record is not the last one of its key");
  }

  /** Returns the revision of the record that holds a key's value as of `revision`, or 0 if the key did not exist. */
  recordAt({ ref }: LocatedKey, revision: number = this.currentRevision): number {
    return this.index.valueAt(ref, revision);
  }

  /** Returns the size of a key's last record, which exceeds that of its key and value, or 0 if there is no such key. */
  recordBytesOf(key: Uint8Array): number {
    const ref = this.index.find(key);
    return this.index.exists(ref) ? this.index.entries.recordBytes(ref) : 0;
  }

  /** Returns the revision of a key's last put or deletion up to `revision`, or 0 if none is known. */
  lastChangeAt({ ref }: LocatedKey, revision: number): number {
    return Math.abs(this.index.changeAt(ref, revision));
  }

  /** Returns the create revision and version of a key from `locate`. Both are 0 if the key does not exist. */
  ageAt({ ref, modRevision }: LocatedKey): Pick<Pair, "createRevision" | "keyVersion"> {
    const { entries } = this.index;
    if (modRevision === 0) return { createRevision: 0, keyVersion: 0 };
    return { createRevision: entries.createRevision(ref), keyVersion: entries.keyVersion(ref) };
  }

  /**
   * Sets the listener for changes to existing keys. It receives the revisions of the old record and the new record.
   * `next` is 0 if the key was deleted.
   */
  follow(replaced: (record: number, next: number) => void): void {
    this.index.onReplaced = replaced;
  }

  /** Sets the value of a key. Key and value are copied. */
  put(key: Uint8Array, value: Uint8Array): { readonly revision: number; readonly keyVersion: number } {
    return this.putAt(this.locate(key), value);
  }

  /** Like `put`, for a key that `locate` has just returned. */
  putAt(at: LocatedKey, value: Uint8Array): { readonly revision: number; readonly keyVersion: number } {
    const change = changeTo(at, value, this.index.entries, this.currentRevision + 1);
    this.add(change, at.ref, at.hash);
    const { recordRevision: revision, keyVersion } = change;
    return { revision, keyVersion };
  }

  /**
   * Deletes a key that `locate` has just returned.
   * @returns the new revision, or 0 if the key does not exist and nothing was changed
   */
  deleteAt(at: LocatedKey): number {
    if (at.modRevision === 0) return 0;
    this.add(changeTo(at, null, this.index.entries, this.currentRevision + 1), at.ref);
    return this.currentRevision;
  }

  /**
   * Applies changes atomically, so that clients see them at one revision. The keys must be distinct, and a key that is
   * deleted must exist.
   */
  changeTogether(changes: readonly KeyChange[]): void {
    // Mark the store as compacted, so that release 0.1.0, which cannot read multi-key records, refuses to open it.
    // Clients do not see this.
    if (changes.length > 1) this.compacted = Math.max(1, this.compacted);
    const last = changes.length - 1;
    const baseRevision = this.currentRevision;
    changes.forEach(({ at, value }, before) => {
      this.assertMayChange(at, value === null, baseRevision);
      const together = last > 0 ? { before, behind: last - before } : undefined;
      this.add(changeTo(at, value, this.index.entries, this.currentRevision + 1, together), at.ref, at.hash);
    });
  }

  /** @param baseRevision the store's revision before the first change of the transaction */
  private assertMayChange(at: LocatedKey, isDeletion: boolean, baseRevision: number): void {
    const { index, currentRevision: revision } = this;
    // Look a new key up again, because an earlier change of the transaction may have added it.
    const ref = at.ref || index.find(at.key, at.hash);
    if (ref !== 0 && index.entries.recordRevision(ref) > baseRevision)
      violated("the keys of a transaction are distinct", { baseRevision, revision });
    if (isDeletion && !index.exists(ref)) violated("only an existing key is deleted", { revision });
  }

  /**
   * The pair as of `revision`; undefined when there was no such key.
   * @throws StoreDamagedError
   */
  get(key: Uint8Array, revision: number = this.currentRevision): Pair | undefined {
    const change = this.index.valueAt(this.index.find(key), revision);
    return change === 0 ? undefined : this.changes.pairAt(change);
  }

  /** Like `get`, but without copying. The result is valid until the next read or change. */
  peek(key: Uint8Array, revision: number): Pair | undefined {
    const change = this.index.valueAt(this.index.find(key), revision);
    return change === 0 ? undefined : this.changes.peekAt(change);
  }

  /** Creates a search for the keys that match `query`. The caller runs it with `advance`. */
  search(query: ListQuery): ListSearch {
    return new ListSearch(this.index, this.changes, query);
  }

  /** How many keys there are now, without visiting them. */
  count(query: Omit<ListQuery, "limit" | "revision">): number {
    const { start, end } = keysLeft(query);
    return this.index.countLiving(start, end);
  }

  /**
   * Whether reads are impossible because a snapshot with compacted history is still being loaded. Meanwhile, the index
   * refers to records that this server's disk never had.
   */
  get isBetweenHistories(): boolean {
    return (
      this.snapshotChain !== null && (this.snapshotChain.isInGaps || this.currentRevision < this.compacted)
    );
  }

  /**
   * The oldest revision that can be read after a compaction up to this one, which the store must have reached.
   * @throws StoreDamagedError
   */
  oldestAfter(revision: number): number {
    return revision > this.compacted ? Math.max(1, this.changes.lastUpTo(revision)) : this.compacted;
  }

  /** Makes revisions before this one unreadable. */
  compact(revision: number): void {
    this.compacted = this.oldestAfter(revision);
    this.pastReaders.noteCompaction(this.oldestRevision);
  }

  /**
   * Jumps to a far higher revision after a restore (see `record-format/leap.ts`). All changes must already be checkpointed,
   * and another checkpoint must follow immediately.
   */
  leap(revision: number): void {
    const { currentRevision, savedRevision } = this;
    if (savedRevision !== currentRevision)
      violated("every change is in a checkpoint before a leap", { currentRevision, savedRevision });
    const change = leapTo(revision);
    this.recent = new RecentRecords(revision);
    this.hashes.forget();
    this.add(change, this.index.find(change.key));
  }

  /**
   * Verifies and hashes the first records of a range, as background work. See `RecordCheck.beginningOf`.
   * @returns undefined while the store is between histories
   */
  async checkRecords(first: number, last: number): Promise<HashedSpan | undefined> {
    return this.cold.read(BACKGROUND, () =>
      this.isBetweenHistories
        ? undefined
        : this.reclaimer.check.beginningOf({ first, last, oldest: this.oldestRevision }),
    );
  }

  get hasUnsavedCompaction(): boolean {
    return this.oldestRevision > this.checkpoints.history.compacted;
  }

  /** All compacted history has been removed from disk. */
  get isClean(): boolean {
    return this.checkpoints.history.cleaned >= this.compacted;
  }

  /**
   * Writes all changes so far to disk in the background, while new changes continue. The previous checkpoint must have
   * ended. A failure loses nothing, because the next checkpoint includes the same data.
   * Rejects with CheckpointError, whose code is `ENOSPC` if it can be retried later.
   * @param position the current applied position in the log
   * @param stateItems the state items that have changed since the last call
   */
  async checkpoint(position: DuePosition, stateItems: Iterable<StateItemChange>): Promise<void> {
    const { currentRevision: revision, recent, compacted, recordsBytes } = this;
    if (this.snapshotChain !== null)
      violated("no checkpoint is taken while a snapshot is being loaded", { revision });
    const hash = this.rollingHash.copy();
    const recentXor = recent.checksumsXor;
    const point = { revision, hash, compacted, recordBytes: recordsBytes, recentXor };
    await this.checkpoints.save(position, point, recent, stateItems);
    this.ownRevision = revision;
    this.reclaimer.marks.note({ revision, hash });
    recent.dropThrough(revision, recentXor);
  }

  /**
   * Saves the key index to an empty file, for `RecoveryOptions.image`. The store can change meanwhile.
   * @param pause yields to other work
   * @param sliceKeys the number of keys to read in one step. The default takes a millisecond or two.
   * @returns the revision that a checkpoint must reach before the image may be used
   */
  writeImage(file: DiskFile, pause: ImageWriting["pause"], sliceKeys?: number): Promise<number> {
    const { index, currentRevision: revision, recordsBytes: recordBytes } = this;
    const origin = { revision, ...this.rollingHash.state, recordBytes };
    const { cleaned } = this.checkpoints.history;
    return writeKeyImage(index, file, { origin, marks: this.reclaimer.marks.all, cleaned, pause, sliceKeys });
  }

  /** The revision of the last durable checkpoint. */
  get savedRevision(): number {
    return this.checkpoints.saved.revision;
  }

  /** The last log entry that the last durable checkpoint contains. */
  get savedIndex(): number {
    return this.checkpoints.savedIndex;
  }

  /**
   * Opens the last durable checkpoint for sending to another server, or returns null if there is none. The snapshot
   * stays readable while the store is open. Rejects with StoreDamagedError.
   */
  async openSnapshot(): Promise<OutgoingSnapshot | null> {
    const content = await this.checkpoints.read();
    return content === undefined ? null : new OutgoingSnapshot(this.cold, this.index, content);
  }

  /**
   * Starts receiving another server's snapshot, from the first record after this store's last checkpoint.
   * @param missing what compaction has removed from the snapshot
   * @throws SnapshotError if the sender has purged deletions that this store has not seen
   */
  receiveSnapshot(missing: MissingHistory = NOTHING_MISSING): IncomingSnapshot {
    if (this.currentRevision > 0 && missing.purgedUntil > this.savedRevision) throw new DeletionsLostError();
    return new IncomingSnapshot(this.records, this.checkpoints, missing);
  }

  /**
   * Installs a verified snapshot on disk, atomically and durably. The state in memory is updated by `catchUp`, and the
   * store must not be changed until that has finished. Rejects with CheckpointError.
   * @param pause yields to other work
   */
  async install(
    snapshot: IncomingSnapshot,
    position: CheckpointPosition,
    origin: StoreOrigin,
    pause: () => Promise<void>,
  ): Promise<void> {
    await snapshot.stageLocalRecords(this.recent, this.currentRevision);
    await snapshot.switchTo(position, origin, pause);
    this.hashes.forget();
    this.pastReaders.clear();
    this.reclaimer.abandonPasses();
    const { saved, history } = this.checkpoints;
    this.recent = new RecentRecords(saved.revision + 1);
    this.snapshotChain = new RecordChain(history, this.currentRevision, this.rollingHash);
    this.compacted = history.compacted;
    this.recordsBytes = history.recordBytes;
    this.nextCounted = this.ownRevision + 1;
  }

  /**
   * Loads the next records of an installed snapshot into the key index, which makes their revisions readable.
   * @param limitBytes the number of bytes to load. At least one record is always loaded.
   * @returns true if more records remain
   * @throws StoreDamagedError
   */
  catchUp(limitBytes: number): boolean {
    const { saved } = this.checkpoints;
    const { path } = this.records;
    let bytes = 0;
    let count = 0;
    this.records.scan(this.nextCounted, this.currentRevision, (revision, item) => {
      this.recordsBytes += item.length;
      this.nextCounted = revision + 1;
      bytes += item.length;
      return bytes < limitBytes;
    });
    if (bytes >= limitBytes) return true;
    this.records.scan(this.currentRevision + 1, saved.revision, (revision, item) => {
      const change = this.loadRecord(revision, item);
      if (change === undefined) return false;
      count += 1;
      bytes += item.length;
      return !isLast(change) || (bytes < limitBytes && count < CATCH_UP_RECORDS);
    });
    if (count === 0 && this.currentRevision < saved.revision)
      throw new StoreDamagedError(path, this.currentRevision + 1, "the record is missing");
    if (!this.snapshotChain!.isInGaps) this.reclaimer.marks.note(this.snapshotChain!);
    if (this.currentRevision < saved.revision) return true;
    this.snapshotChain = null;
    if (this.hash !== saved.hash.value)
      throw new StoreDamagedError(path, null, "the store in memory differed from the store on disk");
    this.hashes.note(this.currentRevision, this.hash);
    return false;
  }

  /** Brings the records for the next call of `catchUp` into memory. */
  prepareCatchUp(): Promise<void> {
    return this.cold.loadSlice(this.nextCounted, this.savedRevision);
  }

  /** Adds a snapshot record to the index and returns its change, or undefined if an earlier record is missing. */
  private loadRecord(revision: number, item: Uint8Array): Change | undefined {
    const snapshotChain = this.snapshotChain!;
    if (!snapshotChain.add(revision, checksumOf(item))) return undefined;
    const change = recordOrDamaged(item, this.records.path, revision);
    this.rollingHash = snapshotChain.hash;
    const hash = this.index.hashOf(change.key);
    this.index.change(change.key, this.index.find(change.key, hash), stateAfter(change, item.length), hash);
    this.recordsBytes += item.length;
    this.nextCounted = revision + 1;
    this.currentRevision = revision;
    return change;
  }

  /** Appends a change to the store. `ref` and `hash` are those of its `LocatedKey`. */
  private add(change: Change, ref: number, hash?: number): void {
    const { recordRevision: revision, key, value } = change;
    if (revision !== this.currentRevision + 1 && !(isLeap(change) && revision > this.currentRevision))
      violated("the revision rises by one, except for a leap", { revision, previous: this.currentRevision });
    const size = recordBytes(key.length, value.length, change.together !== undefined);
    this.rollingHash.add(this.recent.add(change));
    this.index.change(key, ref, stateAfter(change, size), hash);
    this.recordsBytes += size;
    this.currentRevision = revision;
    this.hashes.note(revision, this.hash);
  }
}
