import { setImmediate } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EntrySender } from "../../../../../src/kv/native/node/peers/entry-sender.ts";
import type { AppendDirective, AppendRequest } from "../../../../../src/raft/index.ts";
import { describe, entry, openDriver, simulatedDisk } from "../../log/log-harness.ts";

const FOLLOWER = 2;
const MESSAGES = 30;
/** Frames have three entries, so messages begin and end inside them. */
const MESSAGE_ENTRIES = 4;
const ENTRIES = Array.from({ length: MESSAGES * MESSAGE_ENTRIES }, (_, at) =>
  entry(at + 1, 1, `${at}`.padEnd(100 + (at % 7), "x")),
);

/** A leader whose connection is full after each message. */
interface Bench {
  readonly raft: { role: "leader"; term: number };
  readonly received: string[];
  readonly buffers: Set<ArrayBufferLike>;
  readonly lost: number[];
  send(message: number): void;
  drain(isSent: boolean): Promise<void>;
}

/** Returns a leader that has been asked to send its whole log. */
async function catchUp(tailLimitBytes: number): Promise<Bench> {
  const driver = await openDriver(simulatedDisk(), { tailLimitBytes });
  for (let at = 0; at < ENTRIES.length; at += 3) await driver.append(ENTRIES.slice(at, at + 3));
  assert.ok(driver.log.segmentCount > 1);
  let endDrain: (isSent: boolean) => void;
  const bench: Bench = {
    raft: { role: "leader", term: 1 },
    received: [],
    buffers: new Set(),
    lost: [],
    send(message) {
      const prevIndex = message * MESSAGE_ENTRIES;
      sender.send({
        to: FOLLOWER,
        term: 1,
        prevIndex,
        lastIndex: prevIndex + MESSAGE_ENTRIES,
      } as AppendDirective);
    },
    drain(isSent) {
      endDrain(isSent);
      return setImmediate();
    },
  };
  const send = ({ entries }: AppendRequest): Promise<boolean> => {
    bench.received.push(...[...entries].map(describe));
    bench.buffers.add(entries.bytes.buffer);
    return new Promise((resolve) => {
      endDrain = resolve;
    });
  };
  const sender = new EntrySender({
    raft: bench.raft,
    log: driver.log,
    peers: { send, isBlocked: () => false },
    isStopped: () => false,
    onLost: (server) => bench.lost.push(server),
    onFailure: (error) => assert.unreachable(String(error)),
  });
  for (let message = 0; message < MESSAGES; message++) bench.send(message);
  await setImmediate();
  return bench;
}

for (const [source, tailLimitBytes] of [
  ["the disk", 0],
  ["the cache", 1 << 20],
  ["the disk and the cache", 5_000],
] as const) {
  test(`entries from ${source} leave in order as the connection drains, and share a few buffers`, async () => {
    const bench = await catchUp(tailLimitBytes);
    for (let message = 1; message <= MESSAGES; message++) {
      assert.is(bench.received.length, message * MESSAGE_ENTRIES);
      await bench.drain(true);
    }
    assert.equal(bench.received, ENTRIES.map(describe));
    assert.ok(bench.buffers.size <= 3, `${bench.buffers.size} buffers`);
    assert.equal(bench.lost, []);
  });
}

test("messages that wait for a connection that ends are reported as lost, and later ones are sent", async () => {
  const bench = await catchUp(1 << 20);
  await bench.drain(false);
  assert.equal([bench.received.length, bench.lost], [MESSAGE_ENTRIES, [FOLLOWER]]);
  bench.send(0);
  assert.is(bench.received.length, 2 * MESSAGE_ENTRIES);
});

test("waiting messages of an earlier term are not sent", async () => {
  const bench = await catchUp(0);
  bench.raft.term = 2;
  await bench.drain(true);
  assert.is(bench.received.length, MESSAGE_ENTRIES);
});

test.run();
