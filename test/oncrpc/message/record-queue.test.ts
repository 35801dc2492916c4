import { serialize } from "node:v8";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RECORD_OVERHEAD_BYTES, RecordQueue } from "../../../src/oncrpc/message/record-queue.ts";
import { words } from "../../support/bytes.ts";

test("records leave the queue in order, and an empty queue holds none of them", () => {
  const queue = new RecordQueue();
  const records = [words(1), words(2), words(3)];
  for (const record of records) queue.add(record);
  assert.is(queue.bytes, 3 * (RECORD_OVERHEAD_BYTES + 4));
  for (const record of records) {
    assert.is(queue.peek(), record);
    queue.drop();
  }
  assert.equal(queue, new RecordQueue());
});

test("a queue that never becomes empty still frees the records that have left it", () => {
  const count = 5_000;
  const recordBytes = 64;
  const queue = new RecordQueue();
  for (let i = 0; i < count; i++) queue.add(new Uint8Array(recordBytes));
  for (let i = 1; i < count; i++) queue.drop();
  assert.is(queue.length, 1);
  assert.ok(serialize(queue).length < (count * recordBytes) / 2);
});

test.run();
