import { decodeXdr } from "../../../xdr/index.ts";
import { AS_VIEWS } from "../../../xdr/reader.ts";
import { StoreLeaseKind } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { NO_GRANTOR } from "../../protocol/model/lease-rights.ts";
import { mixed } from "../../record-format/store-hash.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { highOf, LEASE_WORDS, Lease, LeaseField, lowOf } from "./lease.ts";
import type { LeaseHistory } from "./lease-history.ts";
import { LeaseIndex } from "./lease-index.ts";
import { LeaseKeys } from "./lease-keys.ts";
import { LeasePages, PAGES_WITH_GRANTORS, PAGES_WITHOUT_GRANTORS } from "./lease-pages.ts";
import { Rows } from "./rows.ts";
import { type Item, lastingItem, type Section } from "./section.ts";

const { STORE_LEASE, STORE_PLACE } = StoreLeaseKind;

const LOWEST_ID = "\0".repeat(8);

/** The state that leases act on, and their clock. */
export interface LeasedState {
  readonly store: MvccStore;
  readonly leases: LeaseTable;
  /** The log time of the entry that is being applied. */
  readonly logTimeMs: number;
  readonly featureLevel: number;
}

/**
 * All leases and the keys bound to them. Each key with a TTL has a lease, so leases are kept outside V8's heap, as keys
 * are.
 *
 * A key is identified by the record of its last change. Any later change supersedes that record, and so
 * unbinds the key.
 */
export class LeaseTable implements Section {
  private readonly rows = new Rows(LEASE_WORDS);
  private readonly leases = new LeaseIndex(this.rows);
  /** The leases of lock holders and waiters. Their ids are guessable, so they are kept out of reach of lease calls. */
  private readonly places = new LeaseIndex(this.rows);
  private readonly keys = new LeaseKeys(this.rows);
  private readonly plainPages = new LeasePages(this.rows, this.keys, PAGES_WITHOUT_GRANTORS);
  private readonly grantedPages = new LeasePages(this.rows, this.keys, PAGES_WITH_GRANTORS);
  /** The rows of the leases that are about to get new keys, and so must survive the loss of their last key. */
  private kept: ReadonlySet<number> | undefined;
  private sum = 0;
  private readonly history: LeaseHistory | undefined;
  private readonly lockHistory: LeaseHistory | undefined;

  /**
   * @param history  receives each record that leaves its lease
   * @param lockHistory  receives each such record of a lock entry
   */
  constructor(history?: LeaseHistory, lockHistory?: LeaseHistory) {
    this.lockHistory = lockHistory;
    this.history = history;
  }

  /** An order-independent hash of all leases, including their TTLs, deadlines, grantors and keys. */
  get hash(): number {
    return this.sum >>> 0;
  }

  /** The number of leases, including those of lock holders and waiters. */
  get size(): number {
    return this.leases.size + this.places.size;
  }

  /** The number of lock holders and waiters. */
  get lockEntryCount(): number {
    return this.places.size;
  }

  /** The number of keys that have a lease. */
  get keyCount(): number {
    return this.keys.size;
  }

  /** Returns up to `limit` leases that were granted to clients, in the order of their ids, starting at `id`. */
  grantedFrom(id: string, limit: number): Lease[] {
    return this.leases.from(id, limit);
  }

  /** Returns every lease, including those of lock holders and waiters. */
  all(): Lease[] {
    return [this.leases, this.places].flatMap((index) => index.from(LOWEST_ID, index.size));
  }

  /**
   * Returns up to `limit` overdue leases, earliest first. Lock entries precede all other leases, so that a mass
   * expiry of keys does not delay the release of a lock.
   */
  overdue(nowMs: number, limit: number): Lease[] {
    const places = this.places.overdue(nowMs, limit);
    return places.concat(this.leases.overdue(nowMs, limit - places.length));
  }

  /** Finds a lease that was granted to a client. The leases of lock holders and waiters are not searched. */
  get(id: string): Lease | undefined {
    return this.leases.get(id);
  }

  /** Returns the overdue leases with this id. There can be two: a client's lease and a lock entry's. */
  late(id: string, nowMs: number): Lease[] {
    const found = [this.leases.get(id), this.places.get(id)];
    return found.filter((lease) => lease !== undefined && nowMs >= lease.deadlineMs) as Lease[];
  }

  /** The lease of the key whose last change is `record`. */
  ownerOf(record: number): Lease | undefined {
    return this.keys.ownerOf(record);
  }

  /** Returns, for each key of the lease, the record of its last change. */
  keysOf(lease: Lease): number[] {
    return this.keys.of(lease);
  }

  /** The lowest record that holds the current value of a lock entry, or infinity if there is no lock entry. */
  get oldestLockRecord(): number {
    let oldest = Number.POSITIVE_INFINITY;
    this.places.forEach((lease) => {
      oldest = Math.min(oldest, ...this.keys.of(lease));
    });
    return oldest;
  }

  /** Whether `record` holds the current value of an entry in a lock's queue. */
  isLockEntry(record: number): boolean {
    return this.places.size > 0 && this.keys.ownerOf(record)?.kind === STORE_PLACE;
  }

  /** Creates a lease, which must not exist yet. */
  begin(id: string, kind: StoreLeaseKind, ttlMs: number, nowMs: number, grantor: number = NO_GRANTOR): Lease {
    if (this.indexFor(kind).get(id) !== undefined) violated("a new lease has an unused id", { kind });
    const lease = this.enter(id, kind, ttlMs, nowMs + ttlMs, grantor);
    this.pagesOf({ grantor }).add(lease);
    return lease;
  }

  renew(lease: Lease, nowMs: number, ttlMs: number = lease.ttlMs): void {
    assertExists(lease);
    const idHash = hashOfId(lease);
    this.count(-hashOfFields(lease, idHash));
    this.rows.setWord(lease.row, LeaseField.TTL_MS, ttlMs);
    this.indexFor(lease.kind).setDeadline(lease, nowMs + ttlMs);
    this.count(hashOfFields(lease, idHash));
    this.pagesOf(lease).changed(lease);
  }

  /** Removes the lease. The caller must delete its keys. */
  end(lease: Lease, idHash: number = hashOfId(lease)): void {
    assertExists(lease);
    this.pagesOf(lease).remove(lease);
    for (const record of this.keysOf(lease)) this.disown(lease, record, idHash);
    this.count(-hashOfFields(lease, idHash));
    this.indexFor(lease.kind).remove(lease);
    this.rows.release(lease.row);
  }

  /** Binds the key that `record` changed to the lease. */
  bind(lease: Lease, record: number): void {
    assertExists(lease);
    if (this.ownerOf(record) !== undefined) violated("a key has at most one lease", { record });
    this.own(lease, record);
    this.pagesOf(lease).changed(lease, 1);
  }

  /** While `change` runs, the leases in these rows survive the loss of their last key. */
  keeping(rows: ReadonlySet<number>, change: () => void): void {
    this.kept = rows;
    change();
    this.kept = undefined;
  }

  /** Updates a key's lease after its latest record was superseded by `next`, which is 0 if the key was deleted. */
  replaced(record: number, next: number): void {
    if (this.keys.size === 0) return;
    const lease = this.keys.ownerOf(record);
    if (lease === undefined) return;
    const idHash = hashOfId(lease);
    this.disown(lease, record, idHash);
    this.pagesOf(lease).changed(lease, -1);
    const { kind } = lease;
    if (kind === STORE_PLACE && next !== 0) this.bind(lease, next);
    else if (kind !== STORE_LEASE && lease.keyCount === 0 && !this.kept?.has(lease.row))
      this.end(lease, idHash);
  }

  owns(id: string): boolean {
    return this.pagesWithId(id) !== undefined;
  }

  takeChanged(): string[] {
    return [...this.plainPages.takeChanged(), ...this.grantedPages.takeChanged()];
  }

  save(id: string): Item | undefined {
    const pages = this.pagesWithId(id)!;
    const number = Number(id.slice(pages.format.idPrefix.length));
    const content = pages.save(number);
    return content && lastingItem(number, content);
  }

  restore(id: string, { number, content }: Item): void {
    const pages = this.pagesWithId(id)!;
    for (const { lease: saved, grantor } of decodeXdr(pages.format.codec, content, AS_VIEWS).leases) {
      const lease = this.enter(toLatin1(saved.id), saved.kind, saved.ttlMs, saved.deadlineMs, grantor);
      for (const record of saved.keys) this.own(lease, record);
      pages.restore(number, lease);
    }
  }

  private pagesOf({ grantor }: Pick<Lease, "grantor">): LeasePages {
    return grantor === NO_GRANTOR ? this.plainPages : this.grantedPages;
  }

  private pagesWithId(id: string): LeasePages | undefined {
    return [this.plainPages, this.grantedPages].find(({ format }) => id.startsWith(format.idPrefix));
  }

  private enter(id: string, kind: StoreLeaseKind, ttlMs: number, deadlineMs: number, grantor: number): Lease {
    const { rows } = this;
    const row = rows.allocate();
    rows.setDouble(row, LeaseField.ID_HIGH, highOf(id));
    rows.setWord(row, LeaseField.ID_LOW, lowOf(id));
    rows.setWord(row, LeaseField.KIND, kind);
    rows.setWord(row, LeaseField.TTL_MS, ttlMs);
    rows.setDouble(row, LeaseField.DEADLINE_MS, deadlineMs);
    rows.setDouble(row, LeaseField.GRANTOR, grantor);
    const lease = new Lease(rows, row);
    this.indexFor(kind).add(lease);
    this.count(hashOfFields(lease));
    return lease;
  }

  private own(lease: Lease, record: number): void {
    this.keys.attach(lease, record);
    this.count(mixed(hashOfId(lease), record));
  }

  private disown(lease: Lease, record: number, idHash: number): void {
    this.history?.add(record);
    if (lease.kind === STORE_PLACE) this.lockHistory?.add(record);
    this.keys.detach(lease, record);
    this.count(-mixed(idHash, record));
  }

  private count(hash: number): void {
    this.sum = (this.sum + hash) | 0;
  }

  private indexFor(kind: StoreLeaseKind): LeaseIndex {
    return kind === STORE_PLACE ? this.places : this.leases;
  }
}

function assertExists({ hasEnded, row }: Lease): void {
  if (hasEnded) violated("a lease that has ended is never changed", { row });
}

/** Hashes the kind and the id, 16 bits at a time. Servers of all releases must compute the same value. */
function hashOfId({ idHigh, idLow, kind }: Lease): number {
  const hash = mixed(mixed(kind, idHigh >>> 16), idHigh & 0xffff);
  return mixed(mixed(hash, idLow >>> 16), idLow & 0xffff);
}

function hashOfFields(lease: Lease, idHash: number = hashOfId(lease)): number {
  const { ttlMs, deadlineMs, grantor } = lease;
  const hash = mixed(mixed(idHash, ttlMs), deadlineMs);
  return grantor === NO_GRANTOR ? hash : mixed(hash, grantor);
}
