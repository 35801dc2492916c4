import { encodeXdr } from "../../../xdr/index.ts";
import { storeLeasesCodec } from "../../gen/store.ts";
import type { Lease, LeasePage } from "./lease.ts";

/** The capacity of a checkpoint item, see `Write.remembered`. */
const PAGE_BYTES = 50_000;
const LEASE_BYTES = 28;
const KEY_BYTES = 8;

/** Assigns leases to pages. The assignment is local to each server. */
export class LeasePages {
  private readonly pages = new Map<number, LeasePage>();
  private readonly changes = new Set<number>();
  /** The page for the next lease, if it has room. */
  private open: LeasePage | undefined;
  private nextNumber = 1;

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
    const page = lease.page!;
    page.bytes += KEY_BYTES * keys;
    this.changes.add(page.number);
    if (page.bytes <= PAGE_BYTES || page.leases.size === 1) return;
    this.remove(lease);
    this.add(lease);
  }

  remove(lease: Lease): void {
    const page = lease.page!;
    page.leases.delete(lease);
    page.bytes -= bytesOf(lease);
    lease.page = undefined;
    this.changes.add(page.number);
    if (page.leases.size > 0 || page === this.open) return;
    this.pages.delete(page.number);
  }

  takeChanged(): number[] {
    const changed = [...this.changes];
    this.changes.clear();
    return changed;
  }

  save(number: number): Uint8Array | undefined {
    const page = this.pages.get(number);
    if (page === undefined || page.leases.size === 0) return undefined;
    const leases = [...page.leases].map((lease) => ({ ...lease, id: Buffer.from(lease.id, "latin1") }));
    return encodeXdr(storeLeasesCodec, { leases });
  }

  restore(number: number, lease: Lease): void {
    this.put(this.pages.get(number) ?? this.begin(number), lease);
    this.changes.delete(number);
  }

  private put(page: LeasePage, lease: Lease): void {
    page.leases.add(lease);
    page.bytes += bytesOf(lease);
    lease.page = page;
    this.changes.add(page.number);
  }

  private findRoom(): LeasePage {
    for (const page of this.pages.values()) if (page.bytes < PAGE_BYTES / 2) return page;
    return this.begin(this.nextNumber);
  }

  private begin(number: number): LeasePage {
    const page = { number, leases: new Set<Lease>(), bytes: 0 };
    this.pages.set(number, page);
    this.nextNumber = Math.max(this.nextNumber, number + 1);
    return page;
  }
}

function bytesOf({ keys }: Lease): number {
  return LEASE_BYTES + KEY_BYTES * keys.length;
}
