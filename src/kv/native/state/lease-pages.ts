import { XdrWriter } from "../../../xdr/index.ts";
import { Lease, LeaseField } from "./lease.ts";
import type { LeaseKeys } from "./lease-keys.ts";
import { RowLists } from "./row-lists.ts";
import { NO_ROW, type Rows } from "./rows.ts";

const { PAGE, PREVIOUS_IN_PAGE, NEXT_IN_PAGE } = LeaseField;

/** The capacity of a checkpoint item, see `Write.remembered`. */
const PAGE_BYTES = 50_000;
const LEASE_BYTES = 28;
const KEY_BYTES = 8;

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

/** Assigns leases to pages. The assignment is local to each server. */
export class LeasePages {
  private readonly rows: Rows;
  private readonly keys: LeaseKeys;
  private readonly lists: RowLists;
  private readonly writer = new XdrWriter();
  private readonly pages = new Map<number, LeasePage>();
  private readonly changes = new Set<number>();
  /** The page for the next lease, if it has room. */
  private open: LeasePage | undefined;
  private nextNumber = 1;

  constructor(rows: Rows, keys: LeaseKeys) {
    this.rows = rows;
    this.keys = keys;
    this.lists = new RowLists(rows, PREVIOUS_IN_PAGE, NEXT_IN_PAGE);
  }

  add(lease: Lease): void {
    const bytes = bytesOf(lease);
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
    page.bytes -= bytesOf(lease);
    this.changes.add(page.number);
    if (page.count > 0 || page === this.open) return;
    this.pages.delete(page.number);
  }

  takeChanged(): number[] {
    const changed = [...this.changes];
    this.changes.clear();
    return changed;
  }

  /**
   * Encodes a page as `store_leases`. The result is valid until the next call. One checkpoint can save a million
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
    page.bytes += bytesOf(lease);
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
}

function bytesOf({ keyCount }: Lease): number {
  return LEASE_BYTES + KEY_BYTES * keyCount;
}
