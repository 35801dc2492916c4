import { mixed } from "../format/store-hash.ts";
import { Arena } from "./arena.ts";
import { ChangeChains } from "./change-chains.ts";
import { KeyEntries, type KeyState } from "./key-entries.ts";
import { type HashKey, keyHash } from "./key-hash.ts";
import { KeyOrder, type OrderCursor } from "./key-order.ts";
import { type PlacedIds, PlaceTable } from "./ref-table.ts";

/** A power of two, and more changes than the checks of a transaction may look at (KV_LOOKS_MAX). */
const LATELY = 1 << 14;

/**
 * All keys in byte order, each with the revisions that changed it; in memory, but outside V8's heap.
 *
 * A key is addressed by its place, which never changes; 0 means that the key never existed. Deleted keys are
 * kept separately, so that reads of the current state need not skip over them.
 */
export class KeyIndex implements PlacedIds<Uint8Array> {
  readonly entries: KeyEntries;
  readonly chains: ChangeChains;
  private readonly living: KeyOrder;
  private readonly deleted: KeyOrder;
  /** For single-key lookups, which take a third of the time of an ordered search. */
  private readonly places = new PlaceTable<Uint8Array>(this);
  private readonly hashKey: HashKey;
  /** The keys of the latest changes, by revision, as long as they have not changed again. */
  private readonly lately = new Uint32Array(LATELY);
  /** See `MvccStore.follow`. */
  onReplaced: (record: number, next: number) => void = () => {};
  private latest = 0;
  private latestBytes = 0;
  private deletionBytes = 0;
  private sum = 0;

  /** @param hashKey  any value, but secret if the keys are untrusted */
  constructor(hashKey: HashKey = { low: 0, high: 0 }) {
    const arena = new Arena();
    this.entries = new KeyEntries(arena);
    this.chains = new ChangeChains(arena);
    this.living = new KeyOrder(this.entries);
    this.deleted = new KeyOrder(this.entries, { isDated: true });
    this.hashKey = hashKey;
  }

  /** Keys that exist now. */
  get liveCount(): number {
    return this.living.size;
  }

  /** Deleted keys that have not been purged. */
  get deletedCount(): number {
    return this.deleted.size;
  }

  /** All keys, including deleted ones that have not been purged. */
  get size(): number {
    return this.places.size;
  }

  /** The size on disk of the latest records of existing keys. */
  get liveBytes(): number {
    return this.latestBytes;
  }

  /** The same for the keys that are deleted, and have not been purged. */
  get deletedBytes(): number {
    return this.deletionBytes;
  }

  /** Of the keys that exist, by the revisions of their latest records. */
  get liveHash(): number {
    return this.sum >>> 0;
  }

  /** The last change of any key. */
  get revision(): number {
    return this.latest;
  }

  /** The size in memory, without the space that is free for new keys. */
  get bytes(): number {
    const { entries, living, deleted, places } = this;
    return entries.arena.takenBytes + living.sizeBytes + deleted.sizeBytes + places.sizeBytes;
  }

  find(key: Uint8Array): number {
    return this.places.find(key, keyHash(key, 0, key.length, this.hashKey));
  }

  exists(place: number): boolean {
    return place !== 0 && this.entries.keyVersion(place) !== 0;
  }

  /** The key, which `find` has at `known`, was put (`keyVersion` > 0) or deleted (0). */
  change(key: Uint8Array, known: number, state: KeyState): void {
    const { entries, chains } = this;
    const lives = state.keyVersion !== 0;
    if (known === 0) {
      const place = entries.add(key, state);
      this.places.add(keyHash(key, 0, key.length, this.hashKey), place);
      (lives ? this.living : this.deleted).add(place, key);
      this.count(place);
      return;
    }
    const lived = this.exists(known);
    this.uncount(known);
    if (lived !== lives) (lived ? this.living : this.deleted).remove(key);
    const before = entries.modRevision(known);
    entries.setChain(known, chains.push(entries.chain(known), lived ? before : -before));
    entries.change(known, state);
    if (lived !== lives) (lives ? this.living : this.deleted).add(known, key);
    // A snapshot may lack the put between two deletions.
    else if (!lives) this.deleted.redate(key);
    this.count(known);
    if (lived) this.onReplaced(before, lives ? state.modRevision : 0);
  }

  /** Makes room for this many keys, before any is there. */
  reserve(keys: number): void {
    this.places.reserve(keys);
  }

  /** Adds keys whose entries are already in the arena. They are sorted, and come after all keys in the index. */
  adopt(places: Uint32Array): void {
    const hashes = new Uint32Array(places.length);
    const living: number[] = [];
    const deleted: number[] = [];
    for (let at = 0; at < places.length; at++) {
      const place = places[at]!;
      hashes[at] = this.hashAt(place);
      (this.exists(place) ? living : deleted).push(place);
      this.count(place);
    }
    this.places.addAll(hashes, places);
    this.living.append(living);
    this.deleted.append(deleted);
  }

  /** The revision that gave the key the value which it had at `revision`; 0: there was no such key then. */
  valueAt(place: number, revision: number): number {
    return Math.max(0, this.changeAt(place, revision));
  }

  /** The key's last change up to `revision`, negative if that is a deletion; 0: none is known. */
  changeAt(place: number, revision: number): number {
    if (place === 0) return 0;
    const { entries } = this;
    const latest = entries.modRevision(place);
    if (revision >= latest) return this.exists(place) ? latest : -latest;
    return this.chains.latestAt(entries.chain(place), revision);
  }

  /** The key's changes before `end` that were superseded after `start`. */
  replacedIn(place: number, start: number, end: number): readonly number[] {
    return this.chains.replacedIn(this.entries.chain(place), start, end);
  }

  /** Drops the key's history before `revision`, which must be one of its changes. */
  forgetBefore(place: number, revision: number): void {
    const { entries, chains } = this;
    entries.setChain(place, chains.forgetBefore(entries.chain(place), revision));
  }

  /** Drops the changes of all keys that were superseded up to `revision`. */
  forgetReplacedUpTo(revision: number): void {
    const { entries, chains } = this;
    for (const order of [this.living, this.deleted])
      for (const cursor = order.between(new Uint8Array(0)); cursor.place !== 0; cursor.next()) {
        const { place } = cursor;
        const chain = entries.chain(place);
        if (chain === 0) continue;
        const latest = entries.modRevision(place);
        this.forgetBefore(place, latest <= revision ? latest : Math.abs(chains.latestAt(chain, revision)));
      }
  }

  /**
   * Visits the keys from `start` on, up to but not including `end`, in order, until `visit` returns false.
   *
   * @param end  undefined: no upper bound
   * @param revision  keys that existed then are always visited; those that came later may be
   */
  walk(
    start: Uint8Array,
    end: Uint8Array | undefined,
    revision: number,
    visit: (place: number) => boolean,
  ): void {
    const living = this.living.between(start, end);
    const deleted = revision < this.latest ? this.deleted.between(start, end, revision) : undefined;
    for (;;) {
      const cursor = this.nextOf(living, deleted, false);
      const { place } = cursor;
      if (place === 0 || !visit(place)) return;
      cursor.next();
    }
  }

  /** The same backwards, from the last key before `end` down to `start`. */
  walkBack(
    start: Uint8Array,
    end: Uint8Array | undefined,
    revision: number,
    visit: (place: number) => boolean,
  ): void {
    const living = this.living.before(end);
    const deleted = revision < this.latest ? this.deleted.before(end) : undefined;
    for (;;) {
      const cursor = this.nextOf(living, deleted, true);
      const { place } = cursor;
      if (place === 0 || this.entries.compare(place, start) < 0 || !visit(place)) return;
      cursor.previous();
    }
  }

  /** How many keys there are now from `start` on, up to but not including `end`, without visiting them. */
  countLiving(start: Uint8Array, end: Uint8Array | undefined): number {
    const { living } = this;
    return Math.max(
      0,
      (end === undefined ? living.size : living.countBefore(end)) - living.countBefore(start),
    );
  }

  /** Whether a key of the span was deleted after `revision`, and does not exist now. */
  hasDeleted(start: Uint8Array, end: Uint8Array | undefined, revision: number): boolean {
    return this.deleted.between(start, end, revision).place !== 0;
  }

  /** Whether a key of the span was put or deleted after `revision`, which clients see, and is at most KV_LOOKS_MAX ago. */
  hasLatelyChanged(start: Uint8Array, end: Uint8Array | undefined, revision: number): boolean {
    const { entries, lately } = this;
    for (let change = this.latest; change > revision; change--) {
      const place = lately[change & (LATELY - 1)]!;
      if (place === 0 || entries.modRevision(place) !== change) continue;
      const isBefore = end === undefined || entries.compare(place, end) < 0;
      if (isBefore && entries.compare(place, start) >= 0) return true;
    }
    return false;
  }

  /** Visits the keys that were deleted, from `start` on, until `visit` returns false. */
  walkDeleted(start: Uint8Array, visit: (place: number) => boolean): void {
    for (
      const cursor = this.deleted.between(start);
      cursor.place !== 0 && visit(cursor.place);
      cursor.next()
    );
  }

  /** Forgets a key that was deleted with `revision`, unless it has changed since. */
  remove(place: number, revision: number): void {
    const { entries, chains } = this;
    if (this.exists(place) || entries.modRevision(place) !== revision) return;
    const key = entries.key(place).slice();
    this.uncount(place);
    this.deleted.remove(key);
    this.places.delete(key, this.hashAt(place));
    chains.forgetBefore(entries.chain(place), Number.POSITIVE_INFINITY);
    entries.release(place);
  }

  /** See `PlacedIds`. */
  hashAt(place: number): number {
    return this.entries.hash(place, this.hashKey);
  }

  /** See `PlacedIds`. */
  isAt(place: number, key: Uint8Array): boolean {
    return this.entries.hasKey(place, key);
  }

  /** Adds the key's last change to all that is counted here. */
  private count(place: number): void {
    const revision = this.entries.modRevision(place);
    this.latest = Math.max(this.latest, revision);
    if (revision > this.latest - LATELY) this.lately[revision & (LATELY - 1)] = place;
    this.add(place, revision, 1);
  }

  private uncount(place: number): void {
    const revision = this.entries.modRevision(place);
    if (this.lately[revision & (LATELY - 1)] === place) this.lately[revision & (LATELY - 1)] = 0;
    this.add(place, revision, -1);
  }

  private add(place: number, revision: number, sign: 1 | -1): void {
    const bytes = sign * this.entries.recordBytes(place);
    if (this.exists(place)) {
      this.latestBytes += bytes;
      this.sum = (this.sum + sign * mixed(0, revision)) | 0;
    } else this.deletionBytes += bytes;
  }

  private nextOf(living: OrderCursor, deleted: OrderCursor | undefined, isBackwards: boolean): OrderCursor {
    const gone = deleted?.place ?? 0;
    if (gone === 0) return living;
    if (living.place === 0) return deleted!;
    const isBefore = this.entries.compare(living.place, this.entries.key(gone)) < 0;
    return isBefore === isBackwards ? deleted! : living;
  }
}
