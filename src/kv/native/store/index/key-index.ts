/**
 * This folder is the in-memory index from each key to the revisions that changed it. It lives in typed arrays outside
 * V8's heap, where items are addressed by 32-bit numbers called refs. Start reading at `KeyIndex`.
 */

import { type HashKey, keyHash } from "../../../record-format/key-hash.ts";
import { mixed } from "../../../record-format/store-hash.ts";
import { Arena } from "./arena.ts";
import { BlockLocator, LOCATOR_SHARE } from "./block-locator.ts";
import { ChangeChains } from "./change-chains.ts";
import { KeyEntries, type KeyState } from "./key-entries.ts";
import { type BlockSummary, KeyOrder, type OrderCursor } from "./key-order.ts";
import { LockEntryOrder } from "./lock-entry-order.ts";
import { type IdsByRef, RefTable } from "./ref-table.ts";

/**
 * The size of the ring of recent changes. It must be a power of two, and exceed the number of changes that a
 * transaction's checks may examine (KV_LOOKS_MAX).
 */
const RECENT_CHANGES = 1 << 14;

/**
 * All keys in byte order, each with the revisions that changed it; in memory, but outside V8's heap.
 *
 * A key is addressed by its ref, which never changes; 0 means that the key never existed. Deleted keys are
 * kept separately, so that reads of the current state need not skip over them.
 */
export class KeyIndex implements IdsByRef<Uint8Array> {
  readonly entries: KeyEntries;
  readonly chains: ChangeChains;
  readonly lockEntries: LockEntryOrder;
  private readonly living: KeyOrder;
  private readonly deleted: KeyOrder;
  /** A hash table for single-key lookups, which take a third of the time of an ordered search. */
  private readonly refs = new RefTable<Uint8Array>(this);
  private readonly hashKey: HashKey;
  /** A ring that maps each recent revision to the ref of the key that it changed, unless the key has changed again. */
  private readonly recentRefs = new Uint32Array(RECENT_CHANGES);
  /** Called when an existing key is overwritten or deleted. See `MvccStore.follow`. */
  onReplaced: (record: number, next: number) => void = () => {};
  private latest = 0;
  private latestBytes = 0;
  private deletionBytes = 0;
  private deletedEntryBytes = 0;
  private sum = 0;

  /** @param hashKey  any value, but secret if the keys are untrusted */
  constructor(hashKey: HashKey = { low: 0, high: 0 }) {
    const arena = new Arena();
    this.entries = new KeyEntries(arena);
    this.chains = new ChangeChains(arena);
    this.living = new KeyOrder(this.entries, { locator: new BlockLocator() });
    this.deleted = new KeyOrder(this.entries, { tracksNewest: true });
    this.lockEntries = new LockEntryOrder(this.entries);
    this.hashKey = hashKey;
  }

  /** The number of keys that currently exist. */
  get liveCount(): number {
    return this.living.size;
  }

  /** Deleted keys that have not been purged. */
  get deletedCount(): number {
    return this.deleted.size;
  }

  /** All keys, including deleted ones that have not been purged. */
  get size(): number {
    return this.refs.size;
  }

  /** The size on disk of the latest records of existing keys. */
  get liveBytes(): number {
    return this.latestBytes;
  }

  /** The size on disk of the tombstones that have not been purged. */
  get deletedBytes(): number {
    return this.deletionBytes;
  }

  /** The part of `bytes` that deleted keys use, without their earlier changes. */
  get deletedMemoryBytes(): number {
    return Math.ceil(this.deletedEntryBytes * (1 + LOCATOR_SHARE)) + this.deleted.sizeBytes;
  }

  /** An order-independent hash of the existing keys, computed from the revisions of their latest records. */
  get liveHash(): number {
    return this.sum >>> 0;
  }

  /** The revision of the latest change to any key. */
  get revision(): number {
    return this.latest;
  }

  /** The size in memory, without the space that is free for new keys. */
  get bytes(): number {
    const { entries, living, deleted, refs } = this;
    const arenaBytes = Math.ceil(entries.arena.takenBytes * (1 + LOCATOR_SHARE));
    return arenaBytes + living.sizeBytes + deleted.sizeBytes + refs.sizeBytes;
  }

  hashOf(key: Uint8Array): number {
    return keyHash(key, 0, key.length, this.hashKey);
  }

  find(key: Uint8Array, hash: number = this.hashOf(key)): number {
    return this.refs.find(key, hash);
  }

  exists(ref: number): boolean {
    return ref !== 0 && this.entries.keyVersion(ref) !== 0;
  }

  /**
   * Records a put, or a deletion if `state.keyVersion` is 0.
   * @param known the result of `find(key)`
   * @param hash the result of `hashOf(key)`, if the caller has it
   */
  change(key: Uint8Array, known: number, state: KeyState, hash?: number): void {
    const { entries, chains } = this;
    const lives = state.keyVersion !== 0;
    const revision = state.recordRevision;
    if (known === 0) {
      const ref = entries.add(key, state);
      this.refs.add(hash ?? this.hashOf(key), ref);
      (lives ? this.living : this.deleted).add(ref, key);
      this.count(ref, revision, lives);
      return;
    }
    const lived = this.exists(known);
    const before = entries.recordRevision(known);
    this.uncount(known, before, lived);
    if (lived !== lives) this.leaveOrder(known, key, lived);
    entries.setChain(known, chains.push(entries.chain(known), lived ? before : -before));
    entries.change(known, state);
    if (lived !== lives) (lives ? this.living : this.deleted).add(known, key);
    else (lives ? this.living : this.deleted).noteRecord(known, key, revision);
    // Record the newer revision if a deleted key is deleted again. A compacted snapshot may lack the put in between.
    if (!lived && !lives) this.deleted.updateNewest(key);
    this.count(known, revision, lives);
    if (lived) this.onReplaced(before, lives ? revision : 0);
  }

  /** Adds the key that the latest change has created to `lockEntries`. */
  markLatestAsLockEntry(): void {
    this.lockEntries.add(this.recentRefs[this.latest & (RECENT_CHANGES - 1)]!);
  }

  /**
   * Fills `lockEntries` anew. Lock entries are usually recent, so the search skips most blocks of keys.
   * @param oldest  no lock entry has an earlier record
   */
  findLockEntries(count: number, oldest: number, isLockEntry: (record: number) => boolean): void {
    const { entries, lockEntries } = this;
    lockEntries.clear();
    if (count === 0) return;
    const cursor = this.living.changedBlocksBackwards(new Uint8Array(0), undefined, oldest - 1);
    for (; cursor.ref !== 0 && lockEntries.size < count; cursor.next()) {
      const { ref } = cursor;
      const record = entries.recordRevision(ref);
      if (record >= oldest && isLockEntry(record)) lockEntries.add(ref);
    }
  }

  /** Preallocates space for this many keys. The index must be empty. */
  reserve(keys: number): void {
    this.refs.reserve(keys);
  }

  /** Adds keys whose entries are already in the arena. They are sorted, and come after all keys in the index. */
  adopt(refs: Uint32Array): void {
    const hashes = new Uint32Array(refs.length);
    const living: number[] = [];
    const deleted: number[] = [];
    for (let at = 0; at < refs.length; at++) {
      const ref = refs[at]!;
      this.chains.adopt(this.entries.chain(ref));
      hashes[at] = this.hashAt(ref);
      const lives = this.exists(ref);
      (lives ? living : deleted).push(ref);
      this.count(ref, this.entries.recordRevision(ref), lives);
    }
    this.refs.addAll(hashes, refs);
    this.living.append(living);
    this.deleted.append(deleted);
  }

  /** Returns the revision that wrote the key's value as of `revision`, or 0 if the key did not exist then. */
  valueAt(ref: number, revision: number): number {
    return Math.max(0, this.changeAt(ref, revision));
  }

  /** Returns the revision of the key's last change up to `revision` (negated for a deletion), or 0 if none is known. */
  changeAt(ref: number, revision: number): number {
    if (ref === 0) return 0;
    const { entries } = this;
    const latest = entries.recordRevision(ref);
    if (revision >= latest) return this.exists(ref) ? latest : -latest;
    return this.chains.latestAt(entries.chain(ref), revision);
  }

  /** Visits the revisions of the key's changes up to `newest`, latest first, until `visit` returns false. */
  walkRecordsBack(ref: number, newest: number, visit: (revision: number) => boolean): void {
    const latest = this.entries.recordRevision(ref);
    if (latest > newest || visit(latest)) this.chains.walkBack(this.entries.chain(ref), newest, visit);
  }

  /** The key's changes before `end` that were superseded after `start`. */
  replacedIn(ref: number, start: number, end: number): readonly number[] {
    return this.chains.replacedIn(this.entries.chain(ref), start, end);
  }

  /** Drops the key's history before `revision`. The key must have a change from that revision on. */
  forgetBefore(ref: number, revision: number): void {
    const { entries, chains } = this;
    entries.setChain(ref, chains.forgetBefore(entries.chain(ref), revision));
  }

  /** Drops the changes of all keys that were superseded up to `revision`. */
  forgetReplacedUpTo(revision: number): void {
    const { entries, chains } = this;
    for (const order of [this.living, this.deleted])
      for (const cursor = order.between(new Uint8Array(0)); cursor.ref !== 0; cursor.next()) {
        const { ref } = cursor;
        const chain = entries.chain(ref);
        if (chain === 0) continue;
        const latest = entries.recordRevision(ref);
        this.forgetBefore(ref, latest <= revision ? latest : Math.abs(chains.latestAt(chain, revision)));
      }
  }

  /**
   * Visits the keys from `start` up to but not including `end`, in order, until `visit` returns false.
   * @param end undefined if there is no upper bound
   * @param revision every key that existed at this revision is visited. Newer keys may be visited too.
   */
  walk(
    start: Uint8Array,
    end: Uint8Array | undefined,
    revision: number,
    visit: (ref: number) => boolean,
  ): void {
    const living = this.living.between(start, end);
    const deleted = revision < this.latest ? this.deleted.between(start, end, revision) : undefined;
    for (;;) {
      const cursor = this.nextOf(living, deleted, false);
      const { ref } = cursor;
      if (ref === 0 || !visit(ref)) return;
      cursor.next();
    }
  }

  /** Like `walk`, but in descending order, from the last key before `end` down to `start`. */
  walkBack(
    start: Uint8Array,
    end: Uint8Array | undefined,
    revision: number,
    visit: (ref: number) => boolean,
  ): void {
    const living = this.living.backwards(start, end);
    const deleted = revision < this.latest ? this.deleted.backwards(start, end, revision) : undefined;
    this.mergeBackwards(living, deleted, visit);
  }

  /** Like `walkBack`, but visits every key that has a record after `record`, deleted or not, and some of its neighbours. */
  walkChangedBack(
    start: Uint8Array,
    end: Uint8Array | undefined,
    record: number,
    visit: (ref: number) => boolean,
  ): void {
    const living = this.living.changedBlocksBackwards(start, end, record);
    this.mergeBackwards(living, this.deleted.changedBlocksBackwards(start, end, record), visit);
  }

  /** Returns the blocks of existing and of deleted keys that lie entirely within a key range. */
  blocksWithin(start: Uint8Array, end: Uint8Array | undefined): readonly BlockSummary[] {
    return this.living.blocksWithin(start, end).concat(this.deleted.blocksWithin(start, end));
  }

  /** How many keys there are now from `start` on, up to but not including `end`, without visiting them. */
  countLiving(start: Uint8Array, end: Uint8Array | undefined): number {
    return this.living.countBetween(start, end);
  }

  /** Like `countLiving`, but includes the deleted keys that have not been purged. */
  countAll(start: Uint8Array, end: Uint8Array | undefined): number {
    return this.living.countBetween(start, end) + this.deleted.countBetween(start, end);
  }

  /** Whether a key of the span was deleted after `revision`, and does not exist now. */
  hasDeleted(start: Uint8Array, end: Uint8Array | undefined, revision: number): boolean {
    return this.deleted.between(start, end, revision).ref !== 0;
  }

  /**
   * Returns whether a key in the range was put or deleted after `revision`. That revision must be visible to clients,
   * and at most KV_LOOKS_MAX changes old.
   */
  hasRecentChange(start: Uint8Array, end: Uint8Array | undefined, revision: number): boolean {
    const { entries, recentRefs } = this;
    for (let change = this.latest; change > revision; change--) {
      const ref = recentRefs[change & (RECENT_CHANGES - 1)]!;
      if (ref === 0 || entries.recordRevision(ref) !== change) continue;
      const isBefore = end === undefined || entries.compare(ref, end) < 0;
      if (isBefore && entries.compare(ref, start) >= 0) return true;
    }
    return false;
  }

  /** Visits the keys that were deleted, from `start` on, until `visit` returns false. */
  walkDeleted(start: Uint8Array, visit: (ref: number) => boolean): void {
    for (const cursor = this.deleted.between(start); cursor.ref !== 0 && visit(cursor.ref); cursor.next());
  }

  /** Forgets a key that was deleted with `revision`, unless it has changed since. */
  remove(ref: number, revision: number): void {
    const { entries, chains } = this;
    if (this.exists(ref) || entries.recordRevision(ref) !== revision) return;
    const key = entries.key(ref).slice();
    this.uncount(ref, revision, false);
    this.deleted.remove(key);
    this.refs.delete(key, this.hashAt(ref));
    chains.forgetBefore(entries.chain(ref), Number.POSITIVE_INFINITY);
    entries.release(ref);
  }

  /** See `IdsByRef`. */
  hashAt(ref: number): number {
    return this.entries.hash(ref, this.hashKey);
  }

  /** See `IdsByRef`. */
  isAt(ref: number, key: Uint8Array): boolean {
    return this.entries.hasKey(ref, key);
  }

  private leaveOrder(ref: number, key: Uint8Array, lived: boolean): void {
    (lived ? this.living : this.deleted).remove(key);
    if (lived) this.lockEntries.forget(ref, key);
  }

  /** Adds the key's latest change to the size totals, the hash and the ring of recent changes. */
  private count(ref: number, revision: number, lives: boolean): void {
    this.latest = Math.max(this.latest, revision);
    if (revision > this.latest - RECENT_CHANGES) this.recentRefs[revision & (RECENT_CHANGES - 1)] = ref;
    this.add(ref, revision, lives, 1);
  }

  private uncount(ref: number, revision: number, lives: boolean): void {
    if (this.recentRefs[revision & (RECENT_CHANGES - 1)] === ref)
      this.recentRefs[revision & (RECENT_CHANGES - 1)] = 0;
    this.add(ref, revision, lives, -1);
  }

  private add(ref: number, revision: number, lives: boolean, sign: 1 | -1): void {
    const bytes = sign * this.entries.recordBytes(ref);
    if (lives) {
      this.latestBytes += bytes;
      this.sum = (this.sum + sign * mixed(0, revision)) | 0;
    } else {
      this.deletionBytes += bytes;
      this.deletedEntryBytes += sign * this.entries.sizeBytes(ref);
    }
  }

  private mergeBackwards(
    living: OrderCursor,
    deleted: OrderCursor | undefined,
    visit: (ref: number) => boolean,
  ): void {
    for (;;) {
      const cursor = this.nextOf(living, deleted, true);
      const { ref } = cursor;
      if (ref === 0 || !visit(ref)) return;
      cursor.next();
    }
  }

  private nextOf(living: OrderCursor, deleted: OrderCursor | undefined, isBackwards: boolean): OrderCursor {
    const gone = deleted?.ref ?? 0;
    if (gone === 0) return living;
    if (living.ref === 0) return deleted!;
    const isBefore = this.entries.compare(living.ref, this.entries.key(gone)) < 0;
    return isBefore === isBackwards ? deleted! : living;
  }
}
