import { decodeXdr } from "../../../xdr/index.ts";
import { StoreLeaseKind, storeLeasesCodec } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { mixed } from "../../record-format/store-hash.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { Lease } from "./lease.ts";
import type { LeaseHistory } from "./lease-history.ts";
import { LeasePages } from "./lease-pages.ts";
import { type Item, lastingItem, type Section } from "./section.ts";

/** The id prefix of the checkpoint items that hold leases. The page number follows it. */
export const LEASES_ID = "leases, page ";

const { STORE_LEASE, STORE_PLACE } = StoreLeaseKind;

/** The state that leases act on, and their clock. */
export interface LeasedState {
  readonly store: MvccStore;
  readonly leases: LeaseTable;
  /** The log time of the entry that is being applied. */
  readonly logTimeMs: number;
}

/**
 * All leases and the keys bound to them.
 *
 * A key is identified by the record of its last change. Any later change supersedes that record, and so
 * unbinds the key.
 */
export class LeaseTable implements Section {
  private readonly leases = new Map<string, Lease>();
  /** The leases of lock holders and waiters. Their ids are guessable, so they are kept out of reach of lease calls. */
  private readonly places = new Map<string, Lease>();
  private readonly owners = new Map<number, Lease>();
  private readonly pages = new LeasePages();
  /** The leases that are about to get new keys, and so must survive the loss of their last key. */
  private kept: ReadonlySet<Lease> | undefined;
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

  /** An order-independent hash of all leases, including their TTLs, deadlines and keys. */
  get hash(): number {
    return this.sum >>> 0;
  }

  /** The number of leases, including those of lock holders and waiters. */
  get size(): number {
    return this.leases.size + this.places.size;
  }

  /** The leases that were granted to clients, in no particular order. Excludes those of lock holders and waiters. */
  get granted(): Iterable<Lease> {
    return this.leases.values();
  }

  /** Yields every lease, including those of lock holders and waiters. */
  *all(): Generator<Lease, void> {
    yield* this.leases.values();
    yield* this.places.values();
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
    return this.owners.get(record);
  }

  /** Whether `record` holds the current value of an entry in a lock's queue. */
  isLockEntry(record: number): boolean {
    return this.owners.get(record)?.kind === STORE_PLACE;
  }

  /** Creates a lease, which must not exist yet. */
  begin(id: string, kind: StoreLeaseKind, ttlMs: number, nowMs: number): Lease {
    const lease: Lease = { id, kind, ttlMs, deadlineMs: nowMs + ttlMs, keys: [], page: undefined };
    if (this.tableFor(lease).has(id)) violated("a new lease has an unused id", { kind });
    this.enter(lease);
    this.pages.add(lease);
    return lease;
  }

  renew(lease: Lease, nowMs: number, ttlMs: number = lease.ttlMs): void {
    assertExists(lease);
    this.count(-hashOfTimes(lease));
    lease.ttlMs = ttlMs;
    lease.deadlineMs = nowMs + ttlMs;
    this.count(hashOfTimes(lease));
    this.pages.changed(lease);
  }

  /** Removes the lease. The caller must delete its keys. */
  end(lease: Lease): void {
    assertExists(lease);
    for (const record of lease.keys) this.disown(lease, record);
    this.count(-hashOfTimes(lease));
    this.tableFor(lease).delete(lease.id);
    this.pages.remove(lease);
  }

  /** Binds the key that `record` changed to the lease. */
  bind(lease: Lease, record: number): void {
    assertExists(lease);
    if (this.owners.has(record)) violated("a key has at most one lease", { record });
    lease.keys.push(record);
    this.own(lease, record);
    this.pages.changed(lease, 1);
  }

  /** While `change` runs, these leases survive the loss of their last key. */
  keeping(leases: ReadonlySet<Lease>, change: () => void): void {
    this.kept = leases;
    change();
    this.kept = undefined;
  }

  /** Updates a key's lease after its latest record was superseded by `next`, which is 0 if the key was deleted. */
  replaced(record: number, next: number): void {
    if (this.owners.size === 0) return;
    const lease = this.owners.get(record);
    if (lease === undefined) return;
    const position = lease.keys.indexOf(record);
    if (position === -1) violated("a lease lists every key that is attached to it", { record });
    this.disown(lease, record);
    lease.keys.splice(position, 1);
    this.pages.changed(lease, -1);
    if (lease.kind === STORE_PLACE && next !== 0) this.bind(lease, next);
    else if (lease.kind !== STORE_LEASE && lease.keys.length === 0 && !this.kept?.has(lease)) this.end(lease);
  }

  owns(id: string): boolean {
    return id.startsWith(LEASES_ID);
  }

  takeChanged(): string[] {
    return this.pages.takeChanged().map((number) => LEASES_ID + number);
  }

  save(id: string): Item | undefined {
    const number = Number(id.slice(LEASES_ID.length));
    const content = this.pages.save(number);
    return content && lastingItem(number, content);
  }

  restore(_id: string, { number, content }: Item): void {
    for (const { id, keys, ...rest } of decodeXdr(storeLeasesCodec, content).leases) {
      const lease: Lease = { ...rest, id: toLatin1(id), keys: [...keys], page: undefined };
      this.enter(lease);
      this.pages.restore(number, lease);
    }
  }

  private enter(lease: Lease): void {
    this.tableFor(lease).set(lease.id, lease);
    this.count(hashOfTimes(lease));
    for (const record of lease.keys) this.own(lease, record);
  }

  private own(lease: Lease, record: number): void {
    this.owners.set(record, lease);
    this.count(mixed(hashOfId(lease), record));
  }

  private disown(lease: Lease, record: number): void {
    this.history?.add(record);
    if (lease.kind === STORE_PLACE) this.lockHistory?.add(record);
    this.owners.delete(record);
    this.count(-mixed(hashOfId(lease), record));
  }

  private count(hash: number): void {
    this.sum = (this.sum + hash) | 0;
  }

  private tableFor({ kind }: Lease): Map<string, Lease> {
    return kind === STORE_PLACE ? this.places : this.leases;
  }
}

function assertExists({ page, deadlineMs }: Lease): void {
  if (page === undefined) violated("a lease that has ended is never changed", { deadlineMs });
}

function hashOfId({ id, kind }: Lease): number {
  let hash: number = kind;
  for (let at = 0; at < id.length; at += 2)
    hash = mixed(hash, (id.charCodeAt(at) << 8) | id.charCodeAt(at + 1));
  return hash;
}

function hashOfTimes(lease: Lease): number {
  return mixed(mixed(hashOfId(lease), lease.ttlMs), lease.deadlineMs);
}
