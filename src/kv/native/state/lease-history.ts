import { decodeXdr, encodeXdr } from "../../../xdr/index.ts";
import { STORE_LEASED_PAGE_BYTES, storeLeaseHistoryCodec } from "../../gen/store.ts";
import { LEASE_LEVEL } from "../../protocol/feature-level.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { ClusterLevel } from "./cluster-level.ts";
import { type Item, lastingItem, type Section } from "./section.ts";

const PAGE_RECORDS = 8 * STORE_LEASED_PAGE_BYTES;

type Revisions = Pick<MvccStore, "revision" | "oldestRevision"> & Partial<Pick<MvccStore, "pastReaders">>;

interface Page {
  readonly bits: Uint8Array;
  /**
   * The last revision at which any record marked in this page is visible. Compaction past it makes the page obsolete.
   */
  readonly visibleUntil: number;
}

/**
 * Records which replaced or deleted values had a lease, with one bit for each record. Without it, a read of an earlier
 * revision could not distinguish an expiring key from a permanent one.
 *
 * No write depends on this section, so it needs no feature level. Releases up to 0.3.0 keep its items but do not update
 * them. The saved revision reveals such a gap, and expiry before the gap is then reported as unknown.
 *
 * A second instance, the lock history, covers only the leases of lock entries. Releases up to 0.4.0 do not update it.
 */
export class LeaseHistory implements Section {
  private readonly coverageId: string;
  private readonly pageId: string;
  private readonly level: ClusterLevel;
  private readonly pages = new Map<number, Page>();
  private readonly changedPages = new Set<number>();
  private store: Revisions = { revision: 0, oldestRevision: 0 };
  private firstRevision = 0;
  private savedRevision = 0;

  /** @param name  the id of the section's items in a checkpoint */
  constructor(level: ClusterLevel, name: "lease history" | "lock history" = "lease history") {
    this.coverageId = name;
    this.pageId = `${name}, page `;
    this.level = level;
  }

  /** The history covers every record that is visible at this revision or a later one. */
  get completeFrom(): number {
    return this.firstRevision;
  }

  /** Starts recording. Call it after the items of the store's checkpoint have been restored. */
  attach(store: Revisions): void {
    this.store = store;
    const hasGap = this.level.value >= LEASE_LEVEL && this.savedRevision !== store.revision;
    if (hasGap) this.firstRevision = store.revision;
  }

  /** Marks a record that has a lease and is about to be replaced or deleted. */
  add(record: number): void {
    const number = Math.floor(record / PAGE_RECORDS);
    const page = this.pages.get(number);
    const bits =
      page === undefined || this.isCompacted(page) ? new Uint8Array(STORE_LEASED_PAGE_BYTES) : page.bits;
    const bit = record % PAGE_RECORDS;
    bits[bit >> 3]! |= 1 << (bit & 7);
    this.pages.set(number, { bits, visibleUntil: this.store.revision });
    this.changedPages.add(number);
  }

  has(record: number): boolean {
    const page = this.pages.get(Math.floor(record / PAGE_RECORDS));
    const bit = record % PAGE_RECORDS;
    return page !== undefined && (page.bits[bit >> 3]! & (1 << (bit & 7))) !== 0;
  }

  owns(id: string): boolean {
    return id === this.coverageId || id.startsWith(this.pageId);
  }

  takeChanged(): string[] {
    // Save nothing until the cluster's feature level allows leases, because release 0.1.0 would reject these checkpoint
    // items.
    if (this.level.value < LEASE_LEVEL) return [];
    for (const [number, page] of this.pages) {
      if (!this.isCompacted(page)) continue;
      this.pages.delete(number);
      this.changedPages.add(number);
    }
    const ids = Array.from(this.changedPages, (number) => this.pageId + number);
    this.changedPages.clear();
    if (this.savedRevision !== this.store.revision) ids.push(this.coverageId);
    this.savedRevision = this.store.revision;
    return ids;
  }

  save(id: string): Item | undefined {
    if (id === this.coverageId) {
      const coverage = { first: this.firstRevision, last: this.savedRevision };
      return lastingItem(0, encodeXdr(storeLeaseHistoryCodec, coverage));
    }
    const page = this.pages.get(Number(id.slice(this.pageId.length)));
    return page && lastingItem(page.visibleUntil, page.bits);
  }

  restore(id: string, { number, content }: Item): void {
    if (id === this.coverageId) {
      const { first, last } = decodeXdr(storeLeaseHistoryCodec, content);
      this.firstRevision = first;
      this.savedRevision = last;
    } else {
      this.pages.set(Number(id.slice(this.pageId.length)), { bits: content, visibleUntil: number });
    }
  }

  private isCompacted({ visibleUntil }: Page): boolean {
    const { oldestRevision, pastReaders } = this.store;
    return visibleUntil < oldestRevision && pastReaders?.needCompactedHistory !== true;
  }
}
