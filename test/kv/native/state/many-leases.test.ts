// test-alone
/** What a table of many leases costs, in memory and in rows that are read. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { StoreLeaseKind } from "../../../../src/kv/gen/store.ts";
import { LeaseTable } from "../../../../src/kv/native/state/leases.ts";

const LEASES = 50_000;
const TTL_MS = 1_000_000;

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

function liveBytes(): number {
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Returns distinct ids in a scattered order. */
function idOf(number: number): string {
  return (Math.imul(number, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0");
}

function addExpiringKey(table: LeaseTable, number: number): void {
  table.bind(table.begin(idOf(number), StoreLeaseKind.STORE_LEASE_OF_KEYS, TTL_MS, number), number);
}

function filledTable(): LeaseTable {
  const table = new LeaseTable();
  for (let number = 1; number <= LEASES; number++) addExpiringKey(table, number);
  return table;
}

test("a lease with a key takes less than 120 bytes, also after all have been replaced twice", () => {
  const before = liveBytes();
  const table = filledTable();
  for (let number = 1; number <= 2 * LEASES; number++) {
    table.replaced(number, 0);
    addExpiringKey(table, LEASES + number);
  }
  const bytes = (liveBytes() - before) / table.size;
  assert.is(table.size, LEASES);
  assert.ok(bytes < 120, `${bytes} bytes`);
});

test("a page of a listing and the search for overdue leases read few other leases", () => {
  const table = filledTable();
  table.begin(idOf(9), StoreLeaseKind.STORE_PLACE, TTL_MS, 3);
  const sorted = Array.from({ length: LEASES }, (_, at) => idOf(at + 1)).sort();
  const rows = table["rows"];
  const double = rows.double.bind(rows);
  let reads = 0;
  rows.double = (row, field) => {
    reads += 1;
    return double(row, field);
  };
  const page = table.grantedFrom(sorted[30_000]!, 1_000);
  assert.equal(
    page.map(({ id }) => id),
    sorted.slice(30_000, 31_000),
  );
  assert.equal(table.overdue(TTL_MS, 1_000), []);
  const overdue = table.overdue(TTL_MS + 3, 1_000).map(({ id }) => id);
  assert.equal(overdue, [9, 1, 2, 3].map(idOf), "the lock entry is first");
  assert.ok(reads < 1_100, `${reads} reads`);
});

test.run();
