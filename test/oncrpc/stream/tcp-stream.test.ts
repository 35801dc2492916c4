/** The TCP connections of clients, which all read into one buffer. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type ByteStream, tcpTransport } from "../../../src/oncrpc/index.ts";

const BYTES = 300_000;

function readToEnd(stream: ByteStream, chunks: Uint8Array[] = []): Promise<Uint8Array[]> {
  return new Promise((resolve) => {
    stream.start({
      onData: (chunk) => chunks.push(chunk),
      onEnd: () => resolve(chunks),
      onDrain() {},
      onClose() {},
    });
  });
}

test("what a connection has read stays as it is, and nothing is lost before its receiver is named", async () => {
  let accepted = 0;
  const server = createServer((socket) => socket.end(Buffer.alloc(BYTES, ++accepted))).listen(0, "127.0.0.1");
  await once(server, "listening");
  const transport = tcpTransport({ host: "127.0.0.1", port: (server.address() as AddressInfo).port });
  const { signal } = new AbortController();
  const [early, late] = [await transport.connect(signal), await transport.connect(signal)];
  try {
    const second = await readToEnd(late);
    const first = await readToEnd(early);
    assert.ok(Buffer.concat(first).equals(Buffer.alloc(BYTES, 1)));
    assert.ok(Buffer.concat(second).equals(Buffer.alloc(BYTES, 2)));
  } finally {
    for (const stream of [early, late]) stream.destroy();
    server.close();
  }
});

test("a connection that is paused in the turn in which it was started reads once at most", async () => {
  const server = createServer((socket) => socket.end(Buffer.alloc(BYTES))).listen(0, "127.0.0.1");
  await once(server, "listening");
  const transport = tcpTransport({ host: "127.0.0.1", port: (server.address() as AddressInfo).port });
  const { signal } = new AbortController();
  const [paused, other] = [await transport.connect(signal), await transport.connect(signal)];
  try {
    const chunks: Uint8Array[] = [];
    const ended = readToEnd(paused, chunks);
    paused.pause();
    await readToEnd(other);
    assert.ok(chunks.length <= 1, `${chunks.length} reads`);
    paused.resume();
    assert.is(Buffer.concat(await ended).length, BYTES);
  } finally {
    for (const stream of [paused, other]) stream.destroy();
    server.close();
  }
});

test.run();
