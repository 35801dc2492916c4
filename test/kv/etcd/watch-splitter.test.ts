import { test } from "uvu";
import * as assert from "uvu/assert";
import { WATCH } from "../../../src/kv/etcd/protocol.ts";
import { WatchSplitter } from "../../../src/kv/etcd/watch-splitter.ts";
import fc from "../../support/fast-check.ts";
import { field } from "./scripted-etcd.ts";

/** Returns a WatchResponse with its gRPC prefix. It has a header, unknown fields of fixed size, and an event for each pair. */
function messageOf(pairs: readonly Buffer[]): Buffer {
  const nested = (tag: number, body: Buffer) => Buffer.concat([field(tag, body.length), body]);
  const message = Buffer.concat([
    Buffer.alloc(5),
    nested(10, field(24, 300)),
    Buffer.alloc(9, (8 << 3) | 1),
    Buffer.alloc(5, (9 << 3) | 5),
    ...pairs.map((pair) => nested(90, nested(18, pair))),
  ]);
  message.writeUInt32BE(message.length - 5, 1);
  return message;
}

test("the fragments add up to the messages, wherever the chunks end", async () => {
  const sizes = fc.array(fc.array(fc.integer({ min: 1, max: 300 })));
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 1, max: 400 }), (messages, chunkBytes) => {
      const sent = messages.map((pairs) => pairs.map((size, at) => Buffer.alloc(size, at)));
      const stream = Buffer.concat(sent.map(messageOf));
      const splitter = new WatchSplitter(400);
      const received: Buffer[][] = [[]];
      for (let at = 0; at < stream.length; at += chunkBytes) {
        for (const part of splitter.push(stream.subarray(at, at + chunkBytes))) {
          assert.ok(part.length <= chunkBytes + 400);
          const { header, events, fragment } = WATCH.decode(part);
          assert.is(header !== null, received.at(-1)!.length === 0);
          received.at(-1)!.push(...events.map(({ kv }) => Buffer.from(kv)));
          if (!fragment) received.push([]);
        }
      }
      assert.equal(received, [...sent, []]);
    }),
  );
});

test("an event above the limit and an invalid field fail before the message has arrived", () => {
  const start = messageOf([Buffer.alloc(1_000)]).subarray(0, 50);
  const fails = (text: RegExp) =>
    assert.throws(
      () => new WatchSplitter(400).push(start),
      ({ message }: Error) => text.test(message),
    );
  fails(/above the limit/);
  start[5] = 15;
  fails(/malformed/);
});

test.run();
