import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ByteStream, ServerLimits } from "../../../src/oncrpc/index.ts";
import {
  BULK_TLS_AFTER_BYTES,
  BULK_TLS_CONNECTIONS,
  KEPT_BUFFERS_BYTES,
  TLS_PART_BYTES,
} from "../../../src/oncrpc/policy.ts";
import { OutputBuffers } from "../../../src/oncrpc/server/output-buffers.ts";
import { ReplyOutput } from "../../../src/oncrpc/server/reply-output.ts";
import type { SharedMemory } from "../../../src/oncrpc/server/rpc-connection.ts";
import { UnreadReplies } from "../../../src/oncrpc/server/unread-replies.ts";
import { NEW_BUFFER_BYTES, PART_BYTES } from "../../../src/oncrpc/stream/corked-output.ts";

const LIMITS = { allUnsentLimitBytes: 1 << 30, unsentLimitBytes: 1 << 20 } as ServerLimits;
const newServer = () =>
  ({ unread: new UnreadReplies(LIMITS, false), outputBuffers: new OutputBuffers() }) as SharedMemory;

/** A connection's output. Like Node's sockets, it takes a write at once without TLS, and a turn later with TLS. */
class Connection {
  readonly output: ReplyOutput;
  private writes: number[] = [];

  constructor(server: ReturnType<typeof newServer>, hasTls: boolean) {
    const write = ({ length }: Uint8Array): boolean => {
      this.writes.push(length);
      return !hasTls;
    };
    const stream = { tls: hasTls ? {} : undefined, write } as unknown as ByteStream;
    this.output = new ReplyOutput(stream, {}, server, { noteSending() {} }, () => {});
  }

  begin(bytes: number): void {
    this.writes = [];
    this.output.writer.encoded(new Uint8Array(bytes));
    this.output.flush();
  }

  /** Sends a reply to its end, and returns the size of its largest write. */
  send(bytes: number): number {
    this.begin(bytes);
    while (this.output.isBlocked) this.output.drained();
    assert.is(
      this.writes.reduce((sum, one) => sum + one, 0),
      bytes,
    );
    return Math.max(...this.writes);
  }
}

test("connections that each sent one large reply keep a bounded memory together, and none after the periodic pass", () => {
  const server = newServer();
  const connections = Array.from({ length: 200 }, () => new Connection(server, false));
  const grownBytes = () =>
    connections.reduce((sum, { output }) => sum + output.writer.capacityBytes - NEW_BUFFER_BYTES, 0);
  for (const connection of connections) connection.send(200_000);
  assert.ok(grownBytes() > 0 && grownBytes() <= KEPT_BUFFERS_BYTES);
  for (const { output } of connections) output.shrink();
  assert.equal([grownBytes(), server.outputBuffers.grown.usedBytes], [0, 0]);
});

test("a large reply over TLS is written in single records", () => {
  assert.is(new Connection(newServer(), true).send(1 << 20), TLS_PART_BYTES);
});

test("only a few TLS connections that have sent much write large parts, until they close", () => {
  const server = newServer();
  const connections = Array.from({ length: BULK_TLS_CONNECTIONS + 1 }, () => new Connection(server, true));
  for (const connection of connections) connection.send(BULK_TLS_AFTER_BYTES);
  const last = connections.at(-1)!;
  assert.is(connections[0]!.send(1 << 20), PART_BYTES);
  assert.is(last.send(1 << 20), TLS_PART_BYTES);
  connections[0]!.output.close();
  assert.is(last.send(1 << 20), PART_BYTES);
});

test("a reply that is nearly sent counts with its whole buffer", () => {
  const server = newServer();
  const connection = new Connection(server, true);
  connection.begin(10 * TLS_PART_BYTES);
  for (let part = 0; part < 9; part++) connection.output.drained();
  assert.is(server.unread.usedBytes, 10 * TLS_PART_BYTES);
  connection.output.drained();
  assert.is(server.unread.usedBytes, 0);
});

test("a peer that keeps up gets a reply of 1 MiB in one write, until a write has to wait", () => {
  const writes: number[] = [];
  let hasRoom = true;
  const write = ({ length }: Uint8Array): boolean => {
    writes.push(length);
    return hasRoom;
  };
  const output = new ReplyOutput({ write } as unknown as ByteStream, {}, newServer(), undefined, () => {});
  const counts = [true, true, false, true].map((takesAll) => {
    hasRoom = takesAll;
    writes.length = 0;
    output.writer.encoded(new Uint8Array(4 * PART_BYTES));
    output.flush();
    while (output.isBlocked) output.drained();
    return writes.length;
  });
  assert.equal(counts, [4, 1, 1, 4]);
});

test.run();
