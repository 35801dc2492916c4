/** RFC 8167: both sides of one connection may call, and messages are told apart by their mtype. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { AuthFlavor, AuthStat } from "../../../src/oncrpc/gen/rpc.ts";
import {
  authSys,
  memoryStreamPair,
  RpcAcceptedError,
  type RpcCaller,
  RpcCancelledError,
  type RpcConnection,
  RpcServer,
  type RpcServerOptions,
  RpcTimeoutError,
  RpcTransportError,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { echoCall, echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, type EchoHandler, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const A = bytes("61");

/** Two servers with a connection between them. */
async function withBoth(
  handlers: { readonly near?: EchoHandler; readonly far?: EchoHandler },
  use: (near: RpcConnection, servers: { near: RpcServer; far: RpcServer }) => Promise<void>,
  limits: RpcServerOptions["limits"] = {},
): Promise<void> {
  const near = new RpcServer({ services: [echoService(handlers.near)], limits });
  const far = new RpcServer({ services: [echoService(handlers.far)], limits });
  const address = await far.listen();
  const stream = await tcpTransport(address).connect(new AbortController().signal);
  const connection = near.serve(stream);
  if (connection === undefined) throw new Error("the connection was refused");
  try {
    await use(connection, { near, far });
  } finally {
    await Promise.all([near.close(), far.close()]);
  }
}

test("a server calls back while it answers, on the connection that the call came on", () =>
  withBoth(
    {
      near: (data) => data.map((byte) => byte + 1),
      far: (data, { caller }) => (caller as RpcCaller).call(ECHO, data),
    },
    async (connection) => {
      assert.equal(await connection.caller.call(ECHO, bytes("01")), bytes("02"));
      const many = Array.from({ length: 500 }, (_, i) =>
        connection.caller.call(ECHO, Uint8Array.of(i & 127)),
      );
      assert.equal(
        (await Promise.all(many)).map(([byte]) => byte),
        Array.from({ length: 500 }, (_, i) => (i & 127) + 1),
      );
    },
  ));

test("calls back may go on when no call is being answered", async () => {
  let caller: RpcCaller | undefined;
  await withBoth(
    {
      far: (data, context) => {
        caller = context.caller;
        return data;
      },
    },
    async (connection) => {
      await connection.caller.call(ECHO, A);
      assert.equal(await caller?.call(ECHO, bytes("0102")), bytes("0102"));
    },
  );
});

test("the same xid in both directions is two calls", async () => {
  const server = new RpcServer({ services: [echoService((data, { caller }) => caller!.call(ECHO, data))] });
  const peer = await RawPeer.connect(await server.listen());
  const callBack = await peer.exchange(echoCall(7, A));
  const xid = xidOf(callBack);
  // The same xid as the call back has, for a call of its own, before the answer.
  peer.send(record(echoCall(xid, bytes("62"))));
  await peer.receive(2);
  peer.send(record(echoReply(xid, bytes("63"))));
  await peer.receive(3);
  assert.is(hex(peer.messages[2]!), hex(echoReply(7, bytes("63"))));
  peer.destroy();
  await server.close();
});

test("both sides may fill their limits with calls that need the other, as long as memory for one record holds those that wait", () =>
  withBoth(
    {
      near: (data) => data,
      far: (data, { caller }) => (caller as RpcCaller).call(ECHO, data),
    },
    async (connection) => {
      const calls = Array.from({ length: 100 }, (_, i) => connection.caller.call(ECHO, Uint8Array.of(i)));
      assert.is((await Promise.all(calls)).length, 100);
    },
    { callsInFlightLimit: 2 },
  ));

test("a call back gets its reply also when no more calls are read from the connection", async () => {
  let caller: RpcCaller | undefined;
  let release: (data: Uint8Array) => void = () => {};
  const service = echoService((_data, context) => {
    caller = context.caller;
    return new Promise((resolve) => {
      release = resolve;
    });
  });
  const server = new RpcServer({ services: [service], limits: { callsInFlightLimit: 1 } });
  const peer = await RawPeer.connect(await server.listen());
  peer.send(concat(...[1, 2, 3].map((xid) => record(echoCall(xid, A)))));
  await until(() => caller !== undefined, "the first call arrived");
  const callBack = caller!.call(ECHO, A);
  await peer.receive(1);
  peer.send(record(echoReply(xidOf(peer.messages[0]!), bytes("62"))));
  assert.equal(await callBack, bytes("62"));
  for (let answered = 1; answered <= 3; answered++) {
    release(A);
    await peer.receive(answered + 1);
    await turns();
  }
  assert.equal(peer.messages.slice(1).map(xidOf), [1, 2, 3]);
  peer.destroy();
  await server.close();
});

test("records that are no calls are not kept while replies are awaited: the connection is closed", async () => {
  const limits = { callsInFlightLimit: 1 };
  for (const empty of [words(0x8000_0000), record(words(1, 2, 3))]) {
    const server = new RpcServer({
      services: [echoService((data, { caller }) => caller!.call(ECHO, data))],
      limits,
    });
    const peer = await RawPeer.connect(await server.listen());
    await peer.exchange(echoCall(1, A));
    peer.send(empty);
    await peer.untilClosed();
    peer.destroy();
    await server.close();
  }
});

test("small calls that wait while replies are awaited fill the memory set aside for them, and no more", async () => {
  const limits = { callsInFlightLimit: 1, recordLimitBytes: 100_000, closeTimeoutMs: 1 };
  const server = new RpcServer({
    services: [echoService((data, { caller }) => caller!.call(ECHO, data))],
    limits,
  });
  const peer = await RawPeer.connect(await server.listen());
  await peer.exchange(echoCall(1, A));
  const many = concat(...Array.from({ length: 2000 }, (_, i) => record(echoCall(i + 2, A))));
  // As much as the sockets' buffers take, and then no more.
  let sent = 0;
  while (peer.socket.writableLength < 1 << 20 && sent < 1000) {
    peer.send(many);
    sent += 1;
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.ok(sent < 1000, "the server goes on reading");
  peer.destroy();
  await server.close();
});

test("two sides that write a lot to each other at once do not block each other", () =>
  withBoth(
    {},
    async (connection, { far }) => {
      let back: RpcCaller | undefined;
      const other = new RpcServer({
        services: [
          echoService((data, context) => {
            back = context.caller;
            return data;
          }),
        ],
        limits: { unsentLimitBytes: 100_000 },
      });
      const address = await other.listen();
      const near = new RpcServer({ services: [echoService()], limits: { unsentLimitBytes: 100_000 } });
      const { caller } = near.serve(await tcpTransport(address).connect(new AbortController().signal))!;
      await caller.call(ECHO, A);
      const data = new Uint8Array(90_000);
      for (let round = 0; round < 20; round++)
        await Promise.all([caller.call(ECHO, data), back!.call(ECHO, data)]);
      await Promise.all([near.close(), other.close()]);
      assert.is(connection.isOpen, true);
      assert.is(far.stats.connections, 1);
    },
    {},
  ));

test("when the connection ends, calls back fail, and later ones at once", async () => {
  let caller: RpcCaller | undefined;
  const server = new RpcServer({
    services: [
      echoService((data, context) => {
        caller = context.caller;
        return data;
      }),
    ],
  });
  const peer = await RawPeer.connect(await server.listen());
  await peer.exchange(echoCall(1, A));
  const waiting = failureOfClass(RpcTransportError, caller!.call(ECHO, A));
  await peer.receive(2);
  peer.destroy();
  assert.equal([(await waiting).code, (await waiting).sent], ["CONNECTION_LOST", true]);
  const later = await failureOfClass(RpcTransportError, caller!.call(ECHO, A));
  assert.equal([later.code, later.sent], ["CONNECTION_LOST", false]);
  await server.close();
});

test("calls back time out, and can be taken back", () =>
  withBoth(
    { far: () => new Promise(() => {}) },
    async (connection, { far }) => {
      await failureOfClass(RpcTimeoutError, connection.caller.call(ECHO, A, { timeoutMs: 1 }));
      const abort = new AbortController();
      const call = failureOfClass(
        RpcCancelledError,
        connection.caller.call(ECHO, A, { signal: abort.signal }),
      );
      abort.abort();
      assert.is((await call).code, "CALL_ABORTED");
      await connection.caller.send(ECHO, A);
      await connection.caller.call(NULL, undefined);
      assert.is(far.stats.connections, 1);
    },
    { closeTimeoutMs: 1 },
  ));

test("a server that closes still gets the replies that its last calls need", async () => {
  let began = false;
  await withBoth(
    {
      near: (data) => data,
      far: async (data, { caller }) => {
        began = true;
        for (let i = 0; i < 3; i++) await caller!.call(ECHO, data);
        return data;
      },
    },
    async (connection, { far }) => {
      const call = connection.caller.call(ECHO, A);
      await until(() => began, "the call arrived");
      await Promise.all([far.close(), call]);
      assert.equal(await call, A);
    },
  );
});

test("a finishing connection rejects a new call at once, because the reply that it awaits may depend on it", async () => {
  const service = echoService(async (data, { caller }) => {
    await failureOfClass(RpcAcceptedError, caller!.call(ECHO, data));
    return data;
  });
  const [near, far] = memoryStreamPair();
  new RpcServer({ services: [service] }).serve(far);
  const connection = new RpcServer({ services: [echoService()] }).serve(near)!;
  const call = connection.caller.call(ECHO, A);
  connection.finish();
  assert.equal(await call, A);
  await until(() => !connection.isOpen, "the connection has ended");
});

test("to a server that has made no call, a reply is no call: the connection is closed", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const peer = await RawPeer.connect(await server.listen());
  peer.send(record(echoReply(1, A)));
  await peer.untilClosed();
  peer.destroy();
  await server.close();
});

test("a record that is neither call nor reply closes the connection, also where replies are awaited", async () => {
  const server = new RpcServer({ services: [echoService((data, { caller }) => caller!.call(ECHO, data))] });
  const peer = await RawPeer.connect(await server.listen());
  await peer.exchange(echoCall(1, A));
  peer.send(record(words(1, 2, 3)));
  await peer.untilClosed();
  peer.destroy();
  await server.close();
});

test("a connection in memory is one like any other; a server that is closed takes none", async () => {
  const [near, far] = memoryStreamPair();
  const one = new RpcServer({ services: [echoService()] });
  const two = new RpcServer({ services: [echoService()] });
  two.serve(far);
  const connection = one.serve(near)!;
  assert.equal(await connection.caller.call(ECHO, A), A);
  let gone = false;
  connection.onGone(() => {
    gone = true;
  });
  await two.close();
  await until(() => gone && !connection.isOpen, "the other side is gone");
  await one.close();
  assert.is(one.serve(memoryStreamPair()[0]), undefined);
});

test("a callback is repeated with the full credential when the peer rejects its AUTH_SHORT token", async () => {
  const server = new RpcServer({ services: [] });
  const peer = new MemoryPeer();
  const { caller } = server.serve(peer.far, { credential: authSys({ uid: 1, gid: 1, gids: [] }) })!;
  const answer = async (index: number, ...reply: number[]): Promise<void> => {
    const call = (await peer.receive(index + 1))[index]!;
    peer.send(record(words(xidOf(call), 1, ...reply)));
  };
  await Promise.all([caller.call(NULL, undefined), answer(0, 0, AuthFlavor.AUTH_SHORT, 4, 77, 0)]);
  await Promise.all([
    caller.call(NULL, undefined),
    answer(1, 1, 1, AuthStat.AUTH_REJECTEDCRED),
    answer(2, 0, 0, 0, 0),
  ]);
  const flavors = peer.messages.map((call) => Buffer.from(call).readUInt32BE(24));
  assert.equal(flavors, [AuthFlavor.AUTH_SYS, AuthFlavor.AUTH_SHORT, AuthFlavor.AUTH_SYS]);
  peer.destroy();
  await server.close();
});

test.run();
