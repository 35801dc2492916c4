import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ByteStream } from "../../../src/oncrpc/index.ts";
import { PART_BYTES } from "../../../src/oncrpc/stream/corked-output.ts";
import { REUSED_BYTES_MAX, ReusingOutput } from "../../../src/oncrpc/stream/reusing-output.ts";

/** Writes each record while the stream still holds the previous one. Returns the number of buffers that the stream saw. */
function buffersFor(count: number, recordBytes: number): number {
  const held: Uint8Array[] = [];
  const write = (bytes: Uint8Array): boolean => {
    held.push(bytes);
    return false;
  };
  const output = new ReusingOutput({ write } as ByteStream);
  const buffers = new Set<ArrayBufferLike>();
  for (let record = 0; record <= count; record++) {
    output.writer.encoded(Buffer.alloc(recordBytes, record));
    output.flush();
    while (output.sentBytes < record * recordBytes) {
      const part = held.shift()!;
      assert.ok(Buffer.alloc(part.length, record - 1).equals(part), `record ${record - 1} is intact`);
      buffers.add(part.buffer);
      output.drained();
    }
  }
  return buffers.size;
}

test("two buffers carry all records, and neither changes while the stream holds it", () => {
  assert.is(buffersFor(6, 100), 2);
  assert.is(buffersFor(6, 3 * PART_BYTES), 2);
});

test("a very large buffer is not kept", () => {
  assert.is(buffersFor(4, REUSED_BYTES_MAX + 4), 4);
});

test.run();
