import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ByteStream } from "../../../src/oncrpc/index.ts";
import { CorkedOutput } from "../../../src/oncrpc/stream/corked-output.ts";

const MIB = 1024 * 1024;

/** A stream that notes the sizes of writes, and keeps each of them, or none. */
function stream(keeps: boolean): { stream: ByteStream; writes: number[] } {
  const writes: number[] = [];
  const nothing = (): void => {};
  return {
    writes,
    stream: {
      kind: "stream",
      peer: "test",
      start: nothing,
      write: (bytes) => {
        writes.push(bytes.length);
        return !keeps;
      },
      pause: nothing,
      resume: nothing,
      end: nothing,
      destroy: nothing,
    },
  };
}

test("a large write goes in parts, each when the one before was taken: so a slow reader is told from none", () => {
  const { stream: slow, writes } = stream(true);
  const output = new CorkedOutput(slow);
  output.writer.fixedOpaque(new Uint8Array(MIB), MIB);
  output.flush();
  assert.equal(writes, [MIB / 4]);
  assert.is(output.unsentBytes, MIB);
  for (const left of [3, 2, 1]) {
    output.drained();
    assert.is(output.unsentBytes, (left * MIB) / 4);
    assert.ok(output.isBlocked);
  }
  output.drained();
  assert.equal([writes.length, output.unsentBytes, output.isBlocked], [4, 0, false]);
});

test("to a stream that takes all at once the parts go at once, and the next write behind them", () => {
  const { stream: fast, writes } = stream(false);
  const output = new CorkedOutput(fast);
  output.writer.fixedOpaque(new Uint8Array(MIB + 4), MIB + 4);
  output.flush();
  output.writer.uint32(1);
  output.flush();
  assert.equal(writes, [MIB / 4, MIB / 4, MIB / 4, MIB / 4, 4, 4]);
  assert.is(output.unsentBytes, 0);
});

test("what is written while a large write is under way follows it", () => {
  const { stream: slow, writes } = stream(true);
  const output = new CorkedOutput(slow);
  output.writer.fixedOpaque(new Uint8Array(MIB / 2), MIB / 2);
  output.flush();
  output.writer.uint32(1);
  output.flush();
  output.drained();
  output.drained();
  assert.equal(writes, [MIB / 4, MIB / 4, 4]);
});

test("closed, it forgets the rest of a large write", () => {
  const { stream: slow, writes } = stream(true);
  const output = new CorkedOutput(slow);
  output.writer.fixedOpaque(new Uint8Array(MIB), MIB);
  output.flush();
  output.close();
  output.drained();
  assert.equal([writes.length, output.unsentBytes], [1, 0]);
});

test.run();
