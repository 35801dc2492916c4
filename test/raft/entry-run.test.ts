/** Entries as runs of bytes. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { logEntryCodec } from "../../src/kv/gen/log.ts";
import { EntryEncoder } from "../../src/raft/entry-run.ts";
import { type Entry, EntryKind, EntryRun } from "../../src/raft/index.ts";
import { encodeXdr } from "../../src/xdr/index.ts";
import fc from "../support/fast-check.ts";
import { entriesOf } from "./support/solo.ts";

const FIRST = 7;

const someEntries = fc
  .array(
    fc.record({
      term: fc.oneof(fc.nat(), fc.maxSafeNat()),
      kind: fc.constantFrom(...Object.values(EntryKind)),
      data: fc.uint8Array({ maxLength: 9 }),
    }),
  )
  .map((all) => all.map((entry, at): Entry => ({ index: FIRST + at, ...entry })));

test("a run gives its entries back, and its bytes are those of idl/log.x", async () => {
  await fc.assert(
    fc.property(someEntries, (entries) => {
      const run = EntryRun.of(entries);
      assert.equal([...run], entries);
      assert.is(run.dataBytes, Buffer.concat(entries.map(({ data }) => data)).length);
      assert.ok(Buffer.concat(entries.map((entry) => encodeXdr(logEntryCodec, entry))).equals(run.encoded));
    }),
  );
});

test("slices of slices have the entries in between, and join again whether or not they share their bytes", async () => {
  const index = fc.integer({ min: FIRST - 2, max: FIRST + 12 });
  await fc.assert(
    fc.property(someEntries, index, index, index, (entries, from, middle, to) => {
      const slice = EntryRun.of(entries).slice(from, to);
      const between = entries.filter((entry) => entry.index >= from && entry.index <= to);
      assert.equal([...slice], between);
      const halves = [slice.slice(from, middle - 1), slice.slice(middle)].filter(({ length }) => length > 0);
      assert.equal([...EntryRun.join(halves)], between);
      assert.equal(
        [...EntryRun.join(halves.map((half, at) => (at === 0 ? half : EntryRun.of([...half]))))],
        between,
      );
    }),
  );
});

test("runs with a gap between them do not join", () => {
  assert.throws(() => EntryRun.join([entriesOf([1], 1), entriesOf([1], 3)]), /gap/);
});

test("what a leader encodes in successive turns joins without a copy, and no longer depends on the payloads", () => {
  const encoder = new EntryEncoder();
  const encode = (index: number, data: Uint8Array): EntryRun =>
    encoder.encode(index, 3, EntryKind.COMMAND, [data]);
  const payload = Uint8Array.of(1);
  const [large, ...small] = [
    encode(1, new Uint8Array(100)),
    encode(2, payload),
    encode(3, Uint8Array.of(2, 2)),
  ];
  payload.fill(9);
  const joined = EntryRun.join(small);
  assert.is(joined.bytes, small[0].bytes);
  assert.equal(
    [...EntryRun.join([large, joined])].map(({ data }) => data),
    [new Uint8Array(100), Uint8Array.of(1), Uint8Array.of(2, 2)],
  );
});

test("runs in different buffers are copied, even if one starts at the offset where the other ends", () => {
  const joined = EntryRun.join([entriesOf([1, 1]).slice(1, 1), entriesOf([1, 2]).slice(2)]);
  assert.equal([...joined], [...entriesOf([1, 2])]);
});

test("the encoder fills its buffer to the last byte", () => {
  const encoder = new EntryEncoder();
  const [, second, third] = [1, 2, 3].map((index) =>
    encoder.encode(index, 1, EntryKind.COMMAND, [Uint8Array.of(index)]),
  );
  assert.is(third!.bytes, second!.bytes);
  assert.is(third!.startOf(4), third!.bytes.length);
});

test("entries with a gap make no run, and the error names the missing index", () => {
  const entries = [...entriesOf([1], 7), ...entriesOf([1], 9)];
  assert.throws(() => EntryRun.of(entries), /entry 9 found where 8 was expected/);
});

test.run();
