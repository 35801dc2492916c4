/** The hash table of keys and archived sessions, at sizes where its parts split. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { REF_MIN, RefTable } from "../../../../../src/kv/native/store/index/ref-table.ts";

const COUNT = 60_000;
const scattered = (id: number): number => Math.imul(id ^ (id >>> 7), 0x9e37_79b1) >>> 0;

/** Each id is at the ref of its own number. A third of them is deleted again while the table grows. */
function fillAndFind(hashAt: (id: number) => number, reserved: number): void {
  const table = new RefTable<number>({ hashAt, isAt: (ref, id) => ref === id });
  if (reserved > 0) table.reserve(reserved);
  const end = REF_MIN + COUNT;
  const deleted = new Set<number>();
  for (let id = REF_MIN; id < end; id++) {
    table.add(hashAt(id), id);
    if (id % 3 !== 0 || id < 10) continue;
    table.delete(id - 7, hashAt(id - 7));
    deleted.add(id - 7);
  }
  for (let id = REF_MIN; id < end + 100; id++)
    assert.is(table.find(id, hashAt(id)), id >= end || deleted.has(id) ? 0 : id);
  assert.is(table.size, COUNT - deleted.size);
  assert.ok(
    table.sizeBytes >= 4 * table.size && table.sizeBytes < 24 * table.size,
    `${table.sizeBytes} bytes`,
  );
}

test("all ids are found after the parts have split", () => fillAndFind(scattered, 0));

test("all ids are found in a table that was sized for fewer ids, or for exactly as many", () => {
  for (const reserved of [1, 10_000, COUNT]) fillAndFind(scattered, reserved);
});

test("all ids are found when every hash leads to the same part, however often it splits", () =>
  fillAndFind((id) => (scattered(id) | 0x3ff) >>> 0, 0));

test("all ids are found while their refs grow to 32 bits", () => {
  const hashAt = (ref: number): number => scattered(ref % 1024);
  const table = new RefTable<number>({ hashAt, isAt: (ref, id) => ref % 1024 === id });
  const refs = new Map<number, number>();
  for (let bit = 10; bit < 32; bit++) {
    // Half of these ids exist already, and get a larger ref.
    for (let id = 10 * bit; id < 10 * bit + 20; id++) {
      refs.set(id, 2 ** bit + id);
      table.set(id, hashAt(id), 2 ** bit + id);
    }
    for (let id = 0; id < 1024; id++) assert.is(table.find(id, hashAt(id)), refs.get(id) ?? 0);
  }
});

test.run();
