import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type ByteStream,
  memoryStreamPair,
  RecordReader,
  RpcServer,
  type ServerLimits,
} from "../../../src/oncrpc/index.ts";
import { concat, words } from "../../support/bytes.ts";
import { echoCall, xidOf } from "../../support/echo-messages.ts";
import { type EchoHandler, echoService } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const LIMITS: Partial<ServerLimits> = {
  allUnsentLimitBytes: 1_000_000,
  unsentLimitBytes: 300_000,
  closeTimeoutMs: 20,
};

/** A client that reads nothing before it is told to. */
class LazyPeer {
  readonly messages: Uint8Array[] = [];
  isClosed = false;
  private readonly near: ByteStream;

  constructor(server: RpcServer) {
    const [near, far] = memoryStreamPair();
    this.near = near;
    const reader = new RecordReader();
    near.start({
      onData: (chunk) => this.messages.push(...reader.push(chunk)),
      onDrain: () => {},
      onEnd: () => {},
      onClose: () => {
        this.isClosed = true;
      },
    });
    near.pause();
    server.serve(far);
  }

  /** Asks for so many replies of so many bytes. */
  ask(calls: number, bytes: number): void {
    const records = Array.from({ length: calls }, (_, xid) => record(echoCall(xid, words(bytes))));
    this.near.write(concat(...records));
  }

  read(): void {
    this.near.resume();
  }
}

const bytesAskedFor = (data: Uint8Array): Uint8Array =>
  new Uint8Array(new DataView(data.buffer, data.byteOffset).getUint32(0));

async function withServer(
  use: (server: RpcServer) => Promise<void>,
  handler: EchoHandler = bytesAskedFor,
  limits = LIMITS,
): Promise<void> {
  const server = new RpcServer({ services: [echoService(handler)], limits });
  try {
    await use(server);
  } finally {
    await server.close();
  }
}

test("allUnsentLimitBytes: further large replies wait, and every client gets all when it reads", () =>
  withServer(async (server) => {
    const peers = Array.from({ length: 50 }, () => new LazyPeer(server));
    for (const peer of peers) peer.ask(10, 100_000);
    await turns();
    const { usedBytes } = server.buffers.unread;
    assert.ok(usedBytes >= 1_000_000 && usedBytes < 1_500_000, `${usedBytes} bytes`);
    for (const peer of peers) peer.read();
    await until(() => peers.every(({ messages }) => messages.length === 10), "all have their replies");
    assert.is(server.stats.connectionsGivenUp, 0);
  }));

test("allUnsentLimitBytes: replies above the limit are delivered one after another", () =>
  withServer(
    async (server) => {
      const peers = Array.from({ length: 4 }, () => new LazyPeer(server));
      for (const peer of peers) peer.ask(1, 1_000_000);
      await turns();
      for (const peer of peers) peer.read();
      await until(() => peers.every(({ messages }) => messages.length === 1), "all have their reply");
      assert.is(server.stats.connectionsGivenUp, 0);
    },
    bytesAskedFor,
    { ...LIMITS, allUnsentLimitBytes: 500_000 },
  ));

test("allUnsentLimitBytes: if running handlers return more than the reserve holds, clients are ended and reported", async () => {
  const reports: string[] = [];
  const waiting: (() => void)[] = [];
  const server = new RpcServer({
    services: [
      echoService((data) => new Promise((resolve) => waiting.push(() => resolve(bytesAskedFor(data))))),
    ],
    limits: LIMITS,
    onDroppedCall: ({ message }) => reports.push(message),
  });
  for (let peer = 0; peer < 20; peer++) new LazyPeer(server).ask(1, 300_000);
  await until(() => waiting.length === 20, "all handlers run");
  for (const answer of waiting) answer();
  await until(() => reports.length > 0, "an eviction is reported");
  assert.match(reports[0]!, "raise limits.allUnsentLimitBytes");
  assert.ok(server.buffers.unread.usedBytes <= 2_000_000);
  await server.close();
});

test("allUnsentLimitBytes: replies that are ready in the same moment leave before they are too many", async () => {
  const waiting: (() => void)[] = [];
  const handler: EchoHandler = (data) =>
    new Promise((resolve) => waiting.push(() => resolve(bytesAskedFor(data))));
  await withServer(async (server) => {
    const peers = Array.from({ length: 50 }, () => new MemoryPeer({ windowBytes: 1_000_000 }));
    for (const peer of peers) {
      server.serve(peer.far);
      peer.send(concat(...[0, 1].map((xid) => record(echoCall(xid, words(100_000))))));
    }
    await until(() => waiting.length === 100, "all calls are in flight");
    for (const answer of waiting) answer();
    // All this happens before anything that was put off to the end of the turn.
    for (let i = 0; i < 100; i++) await Promise.resolve();
    const sentBytes = peers.flatMap(({ writes }) => writes).reduce((sum, bytes) => sum + bytes, 0);
    assert.ok(sentBytes > 100 * 100_000 - LIMITS.allUnsentLimitBytes!, `${sentBytes} bytes were sent`);
    await until(() => peers.every(({ messages }) => messages.length === 2), "all replies came");
    assert.equal(peers[49]!.messages.map(xidOf), [0, 1]);
    assert.is(server.stats.connectionsGivenUp, 0);
  }, handler);
});

test("allUnsentLimitBytes: calls that wait behind unread replies count, too", () =>
  withServer(
    async (server) => {
      // Of their replies there are 20,000 bytes each, which would do no harm.
      const peers = Array.from({ length: 10 }, () => new LazyPeer(server));
      for (const peer of peers) peer.ask(1000, 1000);
      await until(() => server.stats.connectionsGivenUp > 0, "clients are ended");
    },
    bytesAskedFor,
    { ...LIMITS, unsentLimitBytes: 10_000 },
  ));

test.run();
