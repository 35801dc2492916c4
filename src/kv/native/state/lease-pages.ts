import { type Codec, XdrWriter } from "../../../xdr/index.ts";
import { type StoreGrantedLease, storeGrantedLeasesCodec, storeLeasesCodec } from "../../gen/store.ts";
import { NO_GRANTOR } from "../../protocol/model/lease-rights.ts";
import { Lease, LeaseField } from "./lease.ts";
import type { LeaseKeys } from "./lease-keys.ts";
import { RowLists } from "./row-lists.ts";
import { NO_ROW, type Rows } from "./rows.ts";

const { PAGE, PREVIOUS_IN_PAGE, NEXT_IN_PAGE } = LeaseField;

/** The capacity of a checkpoint item, see `Write.remembered`. */
const PAGE_BYTES = 50_000;
const LEASE_BYTES = 28;
const GRANTOR_BYTES = 8;
const KEY_BYTES = 8;

/** A format of the checkpoint items that hold leases. */
export interface LeasePageFormat {
  /** The beginning of an item's id. The page number follows it. */
  readonly idPrefix: string;
  /** The size of a lease without its keys. */
  readonly leaseBytes: number;
  readonly codec: Codec<{ readonly leases: readonly StoreGrantedLease[] }>;
}

export const PAGES_WITHOUT_GRANTORS: LeasePageFormat = {
  idPrefix: "leases, page ",
  leaseBytes: LEASE_BYTES,
  codec: {
    encode: (writer, { leases }) =>
      storeLeasesCodec.encode(writer, { leases: leases.map(({ lease }) => lease) }),
    decode: (reader) => ({
      leases: storeLeasesCodec.decode(reader).leases.map((lease) => ({ lease, grantor: NO_GRANTOR })),
    }),
  },
};

/** These items have ids of their own, so that an earlier release reports their feature level instead of damage. */
export const PAGES_WITH_GRANTORS: LeasePageFormat = {
  idPrefix: "granted leases, page ",
  leaseBytes: LEASE_BYTES + GRANTOR_BYTES,
  codec: storeGrantedLeasesCodec,
};

/**
 * Leases that checkpoints write together. All leases get renewed, and writing an item for each would cost
 * more than the renewals do.
 */
interface LeasePage {
  readonly number: number;
  /** The first row in the list of the page's leases. */
  first: number;
  count: number;
  bytes: number;
}

/** Assigns leases to the pages of one format. The assignment is local to each server. */
export class LeasePages {
  readonly format: LeasePageFormat;
  private readonly rows: Rows;
  private readonly keys: LeaseKeys;
  private readonly lists: RowLists;
  private readonly writer = new XdrWriter();
  private readonly pages = new Map<number, LeasePage>();
  private readonly changes = new Set<number>();
  /** The page for the next lease, if it has room. */
  private open: LeasePage | undefined;
  private nextNumber = 1;

  constructor(rows: Rows, keys: LeaseKeys, format: LeasePageFormat) {
    this.format = format;
    this.rows = rows;
    this.keys = keys;
    this.lists = new RowLists(rows, PREVIOUS_IN_PAGE, NEXT_IN_PAGE);
  }

  add(lease: Lease): void {
    const bytes = this.bytesOf(lease);
    if (this.open === undefined || this.open.bytes + bytes > PAGE_BYTES) this.open = this.findRoom();
    this.put(this.open, lease);
  }

  /**
   * Marks the lease's page for the next checkpoint, and moves the lease to another page if its own overflows.
   * @param keys the change in the number of keys attached to the lease
   */
  changed(lease: Lease, keys: number = 0): void {
    const page = this.pageOf(lease);
    page.bytes += KEY_BYTES * keys;
    this.changes.add(page.number);
    if (page.bytes <= PAGE_BYTES || page.count === 1) return;
    this.remove(lease);
    this.add(lease);
  }

  remove(lease: Lease): void {
    const page = this.pageOf(lease);
    page.first = this.lists.remove(page.first, lease.row);
    page.count -= 1;
    page.bytes -= this.bytesOf(lease);
    this.changes.add(page.number);
    if (page.count > 0 || page === this.open) return;
    this.pages.delete(page.number);
  }

  /** Returns the ids of the items that have changed since the last call. */
  takeChanged(): string[] {
    const changed = Array.from(this.changes, (number) => this.format.idPrefix + number);
    this.changes.clear();
    return changed;
  }

  /**
   * Encodes a page in its format. The result is valid until the next call. One checkpoint can save a million
   * leases, so this avoids the objects and the copy that the generated codec needs.
   */
  save(number: number): Uint8Array | undefined {
    const page = this.pages.get(number);
    if (page === undefined || page.count === 0) return undefined;
    const { writer } = this;
    writer.truncate(0);
    writer.uint32(page.count);
    for (let row = page.first; row !== NO_ROW; row = this.lists.after(page.first, row)) {
      const lease = new Lease(this.rows, row);
      writer.uint32(lease.kind);
      writer.uint32(lease.idHigh);
      writer.uint32(lease.idLow);
      writer.uint32(lease.ttlMs);
      writer.uhyperNumber(lease.deadlineMs);
      writer.uint32(lease.keyCount);
      for (const record of this.keys.of(lease)) writer.uhyperNumber(record);
      if (lease.grantor !== NO_GRANTOR) writer.uhyperNumber(lease.grantor);
    }
    return writer.view();
  }

  restore(number: number, lease: Lease): void {
    this.put(this.pages.get(number) ?? this.begin(number), lease);
    this.changes.delete(number);
  }

  private pageOf({ row }: Lease): LeasePage {
    return this.pages.get(this.rows.word(row, PAGE))!;
  }

  private put(page: LeasePage, lease: Lease): void {
    page.first = this.lists.append(page.first, lease.row);
    page.count += 1;
    page.bytes += this.bytesOf(lease);
    this.rows.setWord(lease.row, PAGE, page.number);
    this.changes.add(page.number);
  }

  private findRoom(): LeasePage {
    for (const page of this.pages.values()) if (page.bytes < PAGE_BYTES / 2) return page;
    return this.begin(this.nextNumber);
  }

  private begin(number: number): LeasePage {
    const page = { number, first: NO_ROW, count: 0, bytes: 0 };
    this.pages.set(number, page);
    this.nextNumber = Math.max(this.nextNumber, number + 1);
    return page;
  }

  private bytesOf({ keyCount }: Lease): number {
    return this.format.leaseBytes + KEY_BYTES * keyCount;
  }
}
