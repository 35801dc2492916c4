import { violated } from "../../platform/invariant.ts";
import { Lease, LeaseField } from "./lease.ts";
import { RowLists } from "./row-lists.ts";
import { NO_ROW, Rows } from "./rows.ts";
import { SortedRows } from "./sorted-rows.ts";

const { FIRST_KEY, KEY_COUNT } = LeaseField;

/* The layout of an attached key's row: its record as a double, its lease's row, and the links of that lease's list. */
const RECORD = 0;
const OWNER = 2;
const PREVIOUS = 3;
const NEXT = 4;
const KEY_WORDS = 6;

/** Tracks which keys are attached to which lease. A key is identified by the record of its last change. */
export class LeaseKeys {
  private readonly leases: Rows;
  private readonly rows = new Rows(KEY_WORDS);
  private readonly lists = new RowLists(this.rows, PREVIOUS, NEXT);
  private readonly byRecord = new SortedRows(this.rows, RECORD, OWNER);

  constructor(leases: Rows) {
    this.leases = leases;
  }

  get size(): number {
    return this.byRecord.size;
  }

  ownerOf(record: number): Lease | undefined {
    const row = this.byRecord.firstFrom(record, NO_ROW);
    if (row === NO_ROW || this.rows.double(row, RECORD) !== record) return undefined;
    return new Lease(this.leases, this.rows.word(row, OWNER));
  }

  /** Returns the records of a lease's keys, in the order in which they were attached. */
  of(lease: Lease): number[] {
    const records = new Array<number>(lease.keyCount);
    const first = this.leases.word(lease.row, FIRST_KEY);
    let count = 0;
    for (let row = first; row !== NO_ROW; row = this.lists.after(first, row))
      records[count++] = this.rows.double(row, RECORD);
    return records;
  }

  attach(lease: Lease, record: number): void {
    const { leases, rows } = this;
    const row = rows.allocate();
    rows.setDouble(row, RECORD, record);
    rows.setWord(row, OWNER, lease.row);
    this.byRecord.add(row);
    leases.setWord(lease.row, FIRST_KEY, this.lists.append(leases.word(lease.row, FIRST_KEY), row));
    leases.setWord(lease.row, KEY_COUNT, lease.keyCount + 1);
  }

  /** Detaches a key, which must be attached to this lease. */
  detach(lease: Lease, record: number): void {
    const { leases } = this;
    if (lease.keyCount === 0) violated("a lease lists every key that is attached to it", { record });
    const row = this.byRecord.firstFrom(record, lease.row);
    leases.setWord(lease.row, FIRST_KEY, this.lists.remove(leases.word(lease.row, FIRST_KEY), row));
    leases.setWord(lease.row, KEY_COUNT, lease.keyCount - 1);
    this.byRecord.remove(row);
    this.rows.release(row);
  }
}
