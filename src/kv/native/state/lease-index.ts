import { highOf, Lease, LeaseField, lowOf } from "./lease.ts";
import { NO_ROW, type Rows } from "./rows.ts";
import { SortedRows } from "./sorted-rows.ts";

const { ID_HIGH, ID_LOW, DEADLINE_MS } = LeaseField;

/** A set of leases with distinct ids, sorted by id and by deadline. It returns arrays, so no cursor can outlive it. */
export class LeaseIndex {
  private readonly rows: Rows;
  private readonly byId: SortedRows;
  private readonly byDeadline: SortedRows;

  constructor(rows: Rows) {
    this.rows = rows;
    this.byId = new SortedRows(rows, ID_HIGH, ID_LOW);
    this.byDeadline = new SortedRows(rows, DEADLINE_MS, ID_LOW);
  }

  get size(): number {
    return this.byId.size;
  }

  get(id: string): Lease | undefined {
    const high = highOf(id);
    const low = lowOf(id);
    const row = this.byId.firstFrom(high, low);
    if (row === NO_ROW) return undefined;
    const lease = new Lease(this.rows, row);
    return lease.idHigh === high && lease.idLow === low ? lease : undefined;
  }

  /** Returns up to `limit` leases in the order of their ids, starting at `id`. */
  from(id: string, limit: number): Lease[] {
    const leases: Lease[] = [];
    this.byId.scan(highOf(id), lowOf(id), (row) => {
      if (leases.length === limit) return false;
      leases.push(new Lease(this.rows, row));
      return true;
    });
    return leases;
  }

  forEach(visit: (lease: Lease) => void): void {
    this.byId.scan(0, 0, (row) => {
      visit(new Lease(this.rows, row));
      return true;
    });
  }

  /** Returns up to `limit` leases whose deadline has been reached, earliest first. */
  overdue(nowMs: number, limit: number): Lease[] {
    const leases: Lease[] = [];
    this.byDeadline.scan(0, 0, (row) => {
      if (leases.length === limit || nowMs < this.rows.double(row, DEADLINE_MS)) return false;
      leases.push(new Lease(this.rows, row));
      return true;
    });
    return leases;
  }

  add({ row }: Lease): void {
    this.byId.add(row);
    this.byDeadline.add(row);
  }

  remove({ row }: Lease): void {
    this.byId.remove(row);
    this.byDeadline.remove(row);
  }

  setDeadline({ row }: Lease, deadlineMs: number): void {
    this.byDeadline.remove(row);
    this.rows.setDouble(row, DEADLINE_MS, deadlineMs);
    this.byDeadline.add(row);
  }
}
