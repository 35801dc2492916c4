/**
 * The map of keys to values with all its history: etcd's model (`idl/kv.x`).
 *
 * Each change gives the whole store the next revision, and is one record. The key index, in memory, tells which
 * revisions changed a key; the records of a revision are in memory until a checkpoint with them is durable, and
 * then in the record store.
 */

import { allAtOnce, type Steps } from "../../../base/steps.ts";
import type { StoreOrigin } from "../../gen/store.ts";
import type { DiskFile } from "../../platform/ports.ts";
import { keysLeft, type ListQuery } from "../../protocol/model/list-query.ts";
import type { KeyChange, LocatedKey, Pair } from "../../protocol/model/pairs.ts";
import { type Change, changeTo, isLast, stateAfter } from "./change.ts";
import { ChangeReader } from "./change-reader.ts";
import {
  type CheckpointPosition,
  CheckpointWriter,
  type DuePosition,
  type SessionChange,
} from "./checkpoint-writer.ts";
import { DeletionsLostError, StoreDamagedError } from "./format/errors.ts";
import { leapTo } from "./format/leap.ts";
import { type MissingHistory, NOTHING_MISSING, RecordChain } from "./format/record-chain.ts";
import { checksumOf, recordBytes } from "./format/record-codec.ts";
import type { RecordStore } from "./format/record-store.ts";
import type { StoreHash } from "./format/store-hash.ts";
import { IncomingSnapshot } from "./incoming-snapshot.ts";
import { writeKeyImage } from "./index/key-image.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { ListSearch } from "./list-search.ts";
import { OutgoingSnapshot } from "./outgoing-snapshot.ts";
import { RecentHashes } from "./recent-hashes.ts";
import { RecentRecords } from "./recent-records.ts";
import { RecordCache } from "./record-cache.ts";
import { type RecoveredStore, type RecoveryOptions, recordOrDamaged, recoverStore } from "./recover-store.ts";
import { SpaceReclaimer } from "./space-reclaimer.ts";
import { SpanChanges } from "./span-changes.ts";

/** The most of a snapshot to load in one step, which takes a few milliseconds. */
const CATCH_UP_RECORDS = 1000;
const SMALL_CACHE_BYTES = 32 << 10;

export class MvccStore {
  /** What the last checkpoint remembered, as found when the store was opened. */
  readonly recovered: RecoveredStore["position"];
  /** Where that came from; null: from this server itself. */
  readonly recoveredOrigin: StoreOrigin | null;
  /** The revision of the image from which the key index was made; 0: from none. */
  readonly imageRevision: number;
  /** Its sessions; to be taken over once and then forgotten. */
  readonly recoveredSessions: RecoveredStore["sessions"];
  /** Reclaims space. */
  readonly reclaimer: SpaceReclaimer;
  readonly hashes: RecentHashes = new RecentHashes();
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
  /** Of the last checkpoint that did not come as a snapshot: what the records take up to there was counted. */
  private ownRevision: number;
  /** The next snapshot record to add to `recordsBytes`, among those that were already in memory. */
  private nextCounted = 1;
  private removedBytes = 0;
  /** Takes in the records of a snapshot that was installed; null: there is none. */
  private following: RecordChain | null = null;

  /**
   * Reads all records once, to rebuild the key index and to check them.
   *
   * @throws StoreDamagedError, StoreTooLargeError
   */
  static open(records: RecordStore, options: RecoveryOptions = {}): MvccStore {
    return allAtOnce(MvccStore.opening(records, options));
  }

  /** The same in steps. */
  static *opening(records: RecordStore, options: RecoveryOptions = {}): Steps<MvccStore> {
    return new MvccStore(records, yield* recoverStore(records, options), options);
  }

  private constructor(records: RecordStore, recovered: RecoveredStore, options: RecoveryOptions) {
    const { purgedMin, cacheBytes = SMALL_CACHE_BYTES } = options;
    this.records = records;
    this.recovered = recovered.position;
    this.recoveredOrigin = recovered.origin;
    this.recoveredSessions = recovered.sessions;
    this.imageRevision = recovered.imageRevision;
    this.index = recovered.index;
    this.rollingHash = recovered.hash;
    this.currentRevision = recovered.revision;
    this.recordsBytes = recovered.meta.history.recordBytes;
    this.ownRevision = recovered.revision;
    this.recent = new RecentRecords(recovered.revision + 1);
    this.changes = new ChangeReader(
      records,
      new RecordCache(cacheBytes),
      () => this.recent,
      () => this.oldestRevision,
    );
    this.spans = new SpanChanges({ index: this.index, changes: this.changes, now: () => this });
    this.checkpoints = new CheckpointWriter(records, recovered);
    const onRemoved = (bytes: number): void => {
      this.recordsBytes -= bytes;
      this.removedBytes += bytes;
    };
    this.reclaimer = new SpaceReclaimer(records, this.checkpoints, this.index, onRemoved, purgedMin);
    this.compacted = recovered.meta.history.compacted;
    this.hashes.note(recovered.revision, this.hash);
  }

  /** The latest change of the store; 0: there was none. */
  get revision(): number {
    return this.currentRevision;
  }

  /** The oldest revision that can be read; 0: all can. */
  get oldestRevision(): number {
    return this.compacted > 1 ? this.compacted : 0;
  }

  /** Equal on two servers of equal revision, or one of them is damaged. 0 to 2^53 − 1. */
  get hash(): number {
    return this.rollingHash.value;
  }

  /** Keys that exist now. */
  get keyCount(): number {
    return this.index.liveCount;
  }

  /** Of the keys that exist now, whatever history led to them. */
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

  /** What all other records take on this server's disk: of earlier values and deleted keys, as far as they are not removed yet. */
  get historyBytes(): number {
    return Math.max(0, this.recordsBytes - this.liveBytes);
  }

  /** The same with what was removed since the store was opened. */
  get historyBytesEver(): number {
    return this.historyBytes + this.removedBytes;
  }

  /** What keys and the revisions that changed them take in memory. */
  get indexBytes(): number {
    return this.index.bytes;
  }

  /** Bytes in memory that wait for a checkpoint. Grows for as long as checkpoints fail: the owner sets the limit. */
  get uncheckpointedBytes(): number {
    return this.recent.sizeBytes;
  }

  /** Where a key stands, from memory. It holds until the next write. */
  locate(key: Uint8Array): LocatedKey {
    const { index } = this;
    const ref = index.find(key);
    return { key, ref, modRevision: index.exists(ref) ? index.entries.shownRevision(ref) : 0 };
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

  /** The record that gave a key the value which it had at `revision`; 0: there was no such key. */
  recordAt({ ref }: LocatedKey, revision: number = this.currentRevision): number {
    return this.index.valueAt(ref, revision);
  }

  /** The record of a key's last change up to `revision`, also if that is a deletion; 0: none is known. */
  lastChangeAt({ ref }: LocatedKey, revision: number): number {
    return Math.abs(this.index.changeAt(ref, revision));
  }

  /** Of a key that was just located; zeros: there is no such key. */
  ageAt({ ref, modRevision }: LocatedKey): Pick<Pair, "createRevision" | "keyVersion"> {
    const { entries } = this.index;
    if (modRevision === 0) return { createRevision: 0, keyVersion: 0 };
    return { createRevision: entries.createRevision(ref), keyVersion: entries.keyVersion(ref) };
  }

  /** From now on each change of an existing key is told, with its last record and the new one; 0: it was deleted. */
  follow(replaced: (record: number, next: number) => void): void {
    this.index.onReplaced = replaced;
  }

  /** Sets the value of a key. Key and value are copied. */
  put(key: Uint8Array, value: Uint8Array): { readonly revision: number; readonly keyVersion: number } {
    return this.putAt(this.locate(key), value);
  }

  /** The same for a key that was just located. */
  putAt(at: LocatedKey, value: Uint8Array): { readonly revision: number; readonly keyVersion: number } {
    const change = changeTo(at, value, this.index.entries, this.currentRevision + 1);
    this.add(change, at.ref);
    const { revision, keyVersion } = change;
    return { revision, keyVersion };
  }

  /**
   * Removes a key that was just located.
   * @returns the revision that this made; 0 when there is no such key, and then it made none
   */
  deleteAt(at: LocatedKey): number {
    if (at.modRevision === 0) return 0;
    this.add(changeTo(at, null, this.index.entries, this.currentRevision + 1), at.ref);
    return this.currentRevision;
  }

  /** Makes all these changes at once, as one revision. They are of different keys, and delete only keys that exist. */
  changeTogether(changes: readonly KeyChange[]): void {
    // Invisible to clients, but release 0.1.0, which cannot read such records, refuses a compacted store.
    if (changes.length > 1) this.compacted = Math.max(1, this.compacted);
    const last = changes.length - 1;
    changes.forEach(({ at, value }, before) => {
      const together = last > 0 ? { before, behind: last - before } : undefined;
      this.add(changeTo(at, value, this.index.entries, this.currentRevision + 1, together), at.ref);
    });
  }

  /**
   * The pair as of `revision`; undefined when there was no such key.
   * @throws StoreDamagedError
   */
  get(key: Uint8Array, revision: number = this.currentRevision): Pair | undefined {
    const change = this.index.valueAt(this.index.find(key), revision);
    return change === 0 ? undefined : this.changes.pairAt(change);
  }

  /** The same without a copy: valid until the next read or change. */
  peek(key: Uint8Array, revision: number): Pair | undefined {
    const change = this.index.valueAt(this.index.find(key), revision);
    return change === 0 ? undefined : this.changes.peekAt(change);
  }

  /** Begins to look for keys. */
  search(query: ListQuery): ListSearch {
    return new ListSearch(this.index, this.changes, query);
  }

  /** How many keys there are now, without visiting them. */
  count(query: Omit<ListQuery, "limit" | "revision">): number {
    const { start, end } = keysLeft(query);
    return this.index.countLiving(start, end);
  }

  /**
   * A snapshot is being taken in that lacks what was compacted: until that is done, nothing can be read. In memory are changes whose
   * records this server never had on its disk.
   */
  get isBetweenHistories(): boolean {
    return this.following !== null && (this.following.isInGaps || this.currentRevision < this.compacted);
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
  }

  /** Continues at a far higher revision, see `leap.ts`. All changes must be in a checkpoint, and the next one must follow at once. */
  leap(revision: number): void {
    const change = leapTo(revision);
    this.recent = new RecentRecords(revision);
    this.hashes.forget();
    this.add(change, this.index.find(change.key));
  }

  /** All compacted history has been removed from disk. */
  get isClean(): boolean {
    return this.checkpoints.history.cleaned >= this.compacted;
  }

  /**
   * Brings everything that was changed so far to disk, in the background; changes go on meanwhile.
   * Not before the one that is under way has ended. When it fails, nothing is lost: the next one writes it.
   *
   * @param position  how far the log is applied now
   * @param sessions  those that changed since the last call
   * @throws CheckpointError (the promise): `ENOSPC` when it may be tried again later
   */
  async checkpoint(position: DuePosition, sessions: Iterable<SessionChange>): Promise<void> {
    const { currentRevision: revision, recent, compacted, recordsBytes } = this;
    const hash = this.rollingHash.copy();
    const recentXor = recent.checksumsXor;
    const point = { revision, hash, compacted, recordBytes: recordsBytes, recentXor };
    await this.checkpoints.save(position, point, recent, sessions);
    this.ownRevision = revision;
    recent.dropThrough(revision, recentXor);
  }

  /**
   * Writes the key index to an empty file, for `RecoveryOptions.image`; changes go on meanwhile.
   * @param pause  lets other things happen
   * @param sliceKeys  how many keys are read in one go. Default: what takes a millisecond or two.
   * @returns until a checkpoint has this revision, it must not be used
   */
  writeImage(file: DiskFile, pause: () => Promise<void>, sliceKeys?: number): Promise<number> {
    const { index, currentRevision: revision, recordsBytes: recordBytes } = this;
    const origin = { revision, ...this.rollingHash.state, recordBytes };
    const { cleaned } = this.checkpoints.history;
    return writeKeyImage(index, file, { origin, cleaned, pause, sliceKeys });
  }

  /** The revision of the last durable checkpoint. */
  get savedRevision(): number {
    return this.checkpoints.saved.revision;
  }

  /**
   * What the last durable checkpoint holds, for another server; null when there was none. It stays readable as long
   * as this store does.
   * @throws StoreDamagedError (the promise)
   */
  async openSnapshot(): Promise<OutgoingSnapshot | null> {
    const content = await this.checkpoints.read();
    return content === undefined ? null : new OutgoingSnapshot(this.records, content);
  }

  /**
   * Where the records of another server's snapshot go, as far as this store's last checkpoint lacks them.
   * @param missing  what compaction has removed from the snapshot
   * @throws SnapshotError when this store is so old that it would not learn of all deletions
   */
  receiveSnapshot(missing: MissingHistory = NOTHING_MISSING): IncomingSnapshot {
    if (this.currentRevision > 0 && missing.purgedUntil > this.savedRevision) throw new DeletionsLostError();
    return new IncomingSnapshot(this.records, this.checkpoints, missing);
  }

  /**
   * Installs a verified snapshot on disk, atomically; durable when it resolves. In memory the store stays
   * where it was, and must not be changed, until `catchUp` has come to its end.
   *
   * @param pause  lets other things happen
   * @throws CheckpointError (the promise)
   */
  async install(
    snapshot: IncomingSnapshot,
    position: CheckpointPosition,
    origin: StoreOrigin,
    pause: () => Promise<void>,
  ): Promise<void> {
    await snapshot.keepOwn(this.recent, this.currentRevision);
    await snapshot.switchTo(position, origin, pause);
    this.hashes.forget();
    const { saved, history } = this.checkpoints;
    this.recent = new RecentRecords(saved.revision + 1);
    this.following = new RecordChain(history, this.currentRevision, this.rollingHash);
    this.compacted = history.compacted;
    this.recordsBytes = history.recordBytes;
    this.nextCounted = this.ownRevision + 1;
  }

  /**
   * Takes in some records of a snapshot that is installed: its next revisions, which can be read from then on.
   * @param limitBytes  how many bytes of them, but at least one record
   * @returns true when there are more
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
      const change = this.takeIn(revision, item);
      if (change === undefined) return false;
      count += 1;
      bytes += item.length;
      return !isLast(change) || (bytes < limitBytes && count < CATCH_UP_RECORDS);
    });
    if (count === 0 && this.currentRevision < saved.revision)
      throw new StoreDamagedError(path, this.currentRevision + 1, "the record is missing");
    if (this.currentRevision < saved.revision) return true;
    this.following = null;
    if (this.hash !== saved.hash.value)
      throw new StoreDamagedError(path, null, "the store in memory differed from the store on disk");
    this.hashes.note(this.currentRevision, this.hash);
    return false;
  }

  /** Returns the change; undefined when one before it is missing. */
  private takeIn(revision: number, item: Uint8Array): Change | undefined {
    const following = this.following!;
    if (!following.add(revision, checksumOf(item))) return undefined;
    const change = recordOrDamaged(item, this.records.path, revision);
    this.rollingHash = following.hash;
    this.index.change(change.key, this.index.find(change.key), stateAfter(change, item.length));
    this.recordsBytes += item.length;
    this.nextCounted = revision + 1;
    this.currentRevision = revision;
    return change;
  }

  /** @param ref  of its key, as the index knows it before */
  private add(change: Change, ref: number): void {
    const { revision, key, value } = change;
    const size = recordBytes(key.length, value.length, change.together !== undefined);
    this.rollingHash.add(this.recent.add(change));
    this.index.change(key, ref, stateAfter(change, size));
    this.recordsBytes += size;
    this.currentRevision = revision;
    this.hashes.note(revision, this.hash);
  }
}
