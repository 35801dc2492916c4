/** What a server does over UDP besides what it does over TCP, which server-replies.test.ts has for both. */
import { createSocket, type Socket } from "node:dgram";
import { EventEmitter, once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { warn } from "../../../src/oncrpc/contain.ts";
import { CallRefusal } from "../../../src/oncrpc/dispatch/call-refusal.ts";
import { DispatchTable } from "../../../src/oncrpc/dispatch/dispatch-table.ts";
import { Dispatcher } from "../../../src/oncrpc/dispatch/dispatcher.ts";
import type { AuthStat } from "../../../src/oncrpc/gen/rpc.ts";
import {
  type CallContext,
  type HostPort,
  type RpcProtocolError,
  RpcServer,
  type RpcServerOptions,
  RpcTransportError,
  type UdpListenOptions,
} from "../../../src/oncrpc/index.ts";
import { udpSettings } from "../../../src/oncrpc/udp/udp-limits.ts";
import { noUdpStats, UdpListener } from "../../../src/oncrpc/udp/udp-listener.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { echoCall, echoReply, RANDOM_XID, xidOf } from "../../support/echo-messages.ts";
import { type EchoHandler, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOfIpv6, testThatNeeds } from "../../support/needs.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { SEED } from "../../support/seeds.ts";
import { turns, until } from "../../support/until.ts";

const A = bytes("61");
const SYSTEM_ERR = "00000001 00000000 00000000 00000000 00000005";

interface Setting {
  readonly handler?: EchoHandler;
  readonly listen?: UdpListenOptions;
  readonly server?: Omit<RpcServerOptions, "services">;
  readonly host?: string;
}

/** Serves ECHO over UDP, with a caller. */
async function withServer(
  { handler, listen, server: options, host = "127.0.0.1" }: Setting,
  use: (caller: RawDatagrams, server: RpcServer, address: HostPort) => Promise<void>,
): Promise<void> {
  const server = new RpcServer({ services: [echoService(handler)], ...options });
  const address = await server.listenUdp({ host }, listen);
  const caller = await RawDatagrams.open(address);
  try {
    await use(caller, server, address);
  } finally {
    caller.destroy();
    await server.close();
  }
}

/** Makes sure that all that was sent before has been dealt with, and how much came back for it. */
async function answersBefore(caller: RawDatagrams): Promise<number> {
  const nullCall = words(0xffff_ffff, 0, 2, 0x2000_0e40, 3, 0, 0, 0, 0, 0);
  const before = caller.messages.length;
  caller.send(nullCall);
  await until(() => caller.messages.some((message) => xidOf(message) === 0xffff_ffff), "procedure 0 answers");
  return caller.messages.length - before - 1;
}

/** A handler whose calls are answered when the test says so. */
class Gate {
  readonly waiting: { context: CallContext; open: (data: Uint8Array) => void }[] = [];
  readonly handler: EchoHandler = (_, context) =>
    new Promise((resolve) => this.waiting.push({ context, open: resolve }));

  async calls(count: number): Promise<void> {
    await until(() => this.waiting.length === count, `${count} calls are in flight`);
  }
}

test("listenUdp: several addresses are served; a reply leaves by the socket that its call came to", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const addresses = [
    await server.listenUdp(),
    await server.listenUdp(),
    await server.listenUdp({ host: "127.0.0.2" }),
  ];
  const caller = await RawDatagrams.open(undefined);
  for (const [i, address] of addresses.entries()) {
    assert.ok(address.port > 0);
    caller.send(echoCall(i, A), address);
    await caller.receive(i + 1);
    assert.is(hex(caller.messages[i]!), hex(echoReply(i, A)));
    assert.equal(caller.senders[i], address);
  }
  assert.is(server.stats.udp.calls, 3);
  caller.destroy();
  await server.close();
});

testThatNeeds(
  lackOfIpv6(),
  "listenUdp: IPv6, and with :: IPv4 as well, whose addresses look as usual",
  async () => {
    const peers: string[] = [];
    const handler: EchoHandler = (data, { peer }) => {
      peers.push(peer);
      return data;
    };
    await withServer({ handler, host: "::1" }, async (caller) => {
      assert.is(hex(await caller.exchange(echoCall(1, A))), hex(echoReply(1, A)));
      assert.equal(peers, [`[::1]:${caller.address.port}`]);
    });
    const server = new RpcServer({ services: [echoService(handler)] });
    const { port } = await server.listenUdp({ host: "::" });
    for (const host of ["::1", "127.0.0.1"]) {
      const caller = await RawDatagrams.open({ host, port });
      assert.is(hex(await caller.exchange(echoCall(1, A))), hex(echoReply(1, A)));
      if (host === "127.0.0.1") assert.is(peers.at(-1), `127.0.0.1:${caller.address.port}`);
      caller.destroy();
    }
    await server.close();
  },
);

test("listenUdp: an address that is taken, or is none, fails with LISTEN_FAILED, in words", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const { port } = await server.listenUdp();
  const taken = await failureOfClass(RpcTransportError, server.listenUdp({ port }));
  assert.is(taken.code, "LISTEN_FAILED");
  assert.is(taken.message, `cannot listen on 127.0.0.1:${port} (UDP): address already in use (EADDRINUSE)`);
  const strange = await failureOfClass(RpcTransportError, server.listenUdp({ host: "192.0.2.1" }));
  assert.match(strange.message, /no such address on this machine/);
  for (const none of [65_536, -1, 1.5, Number.NaN]) {
    const impossible = await failureOfClass(RpcTransportError, server.listenUdp({ port: none }));
    const problem = `port ${none} is not a whole number from 0 to 65535`;
    assert.is(impossible.message, `cannot listen on 127.0.0.1:${none} (UDP): ${problem}`);
  }
  await server.close();
  const late = await failureOfClass(RpcTransportError, server.listenUdp());
  assert.is(late.message, "cannot listen: the server is closed");
});

test("the handler sees that the call came over UDP, from whom, and that there is no calling back", async () => {
  const seen: unknown[] = [];
  const handler: EchoHandler = (data, { transport, peer, caller, xid }) => {
    seen.push(transport, peer, caller, xid);
    return data;
  };
  await withServer({ handler }, async (caller) => {
    await caller.exchange(echoCall(0xfeed_f00d, A));
    assert.equal(seen, ["udp", `127.0.0.1:${caller.address.port}`, undefined, 0xfeed_f00d]);
  });
});

test("noReply: nothing is sent, and the call is carried out once though it comes twice", async () => {
  let calls = 0;
  const handler: EchoHandler = (data, context) => {
    calls += 1;
    context.noReply();
    return calls === 1 ? data : Promise.resolve(data);
  };
  await withServer({ handler }, async (caller, server) => {
    for (const xid of [1, 1, 2, 2]) caller.send(echoCall(xid, A));
    assert.is(await answersBefore(caller), 0);
    assert.is(calls, 2);
    assert.is(server.stats.udp.duplicatesDropped, 2);
  });
});

const AUTH_SYS = words(1, 28, 7, 3, 0x6c6f6300, 1000, 100, 1, 27);
const LONG_CALL = concat(
  words(RANDOM_XID, 0, 2, 0x2000_0e40, 3, 1),
  AUTH_SYS,
  words(0, 0, 8, 0x61626364, 0x65666768),
);

test("a call that is cut short, wherever it is, runs no handler and is answered with a refusal or not at all", async () => {
  let calls = 0;
  const handler: EchoHandler = (data) => {
    calls += 1;
    return data;
  };
  await withServer({ handler }, async (caller) => {
    for (let length = 0; length < LONG_CALL.length; length++) caller.send(LONG_CALL.slice(0, length));
    const answers = await answersBefore(caller);
    assert.is(calls, 0);
    // Cut before the procedure: nothing says what to refuse. Behind it: AUTH_ERROR, or GARBAGE_ARGS.
    assert.is(answers, LONG_CALL.length - 24);
    for (const message of caller.messages.slice(0, answers)) {
      assert.ok(
        /^5a3c0000 00000001 (00000001 00000001 0000000[13]|00000000 00000000 00000000 00000004)$/.test(
          hex(message),
        ),
        hex(message),
      );
    }
    assert.is(
      hex(await caller.exchange(LONG_CALL)).slice(0, 53),
      hex(bytes("5a3c0000 00000001 00000000 00000000 00000000 00000000")),
    );
  });
});

test("what is not a call is never answered, so that no two servers can be made to answer each other", async () => {
  const replies = [
    bytes(""),
    bytes("00"),
    echoReply(1, A),
    words(1, 1, 0, 0, 0, 5),
    words(1, 1, 1, 0, 2, 2),
    words(1, 2, 2, 0x2000_0e40, 3, 0, 0, 0, 0, 0),
    new Uint8Array(1000).fill(0xff),
    new Uint8Array(65_507).fill(0xaa),
  ];
  await withServer({}, async (caller, server) => {
    for (const message of replies) caller.send(message);
    assert.is(await answersBefore(caller), 0);
    assert.is(server.stats.udp.datagramsIgnored, replies.length);
    assert.is(server.stats.udp.calls, 1);
  });
});

test("refusals have at most 12 bytes more than what they answer, and 32 at most: nothing to flood others with", async () => {
  const header = (...from: number[]): Uint8Array => words(1, 0, ...from, 0, 0, 0, 0);
  const refused = [
    words(1, 0, 1),
    header(2, 0x2000_0e41, 3, 1),
    header(2, 0x2000_0e40, 4, 1),
    header(2, 0x2000_0e40, 3, 9),
    header(2, 0x2000_0e40, 3, 1),
    words(1, 0, 2, 0x2000_0e40, 3, 1),
    words(1, 0, 2, 0x2000_0e40, 3, 1, 6, 0, 0, 0),
  ];
  await withServer({}, async (caller) => {
    for (const message of refused) {
      const { length } = await caller.exchange(message);
      assert.ok(length <= 32 && length <= message.length + 12, `${length} bytes for ${hex(message)}`);
    }
  });
});

test("a datagram from port 0 is ignored: no reply could be sent there", async () => {
  const stats = noUdpStats();
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  const dispatcher = new Dispatcher(new DispatchTable([echoService()]), { onError: warn });
  const listener = new UdpListener({ main: socket }, udpSettings({}), {
    dispatcher,
    stats,
    onError: warn,
    closeTimeoutMs: 0,
    onClosed: () => {},
  });
  socket.emit("message", echoCall(1, A), { address: "127.0.0.1", port: 0 });
  assert.equal(stats, { ...noUdpStats(), datagramsIgnored: 1 });
  listener.close();
});

/** A socket that only notes what is sent. */
class FakeSocket extends EventEmitter {
  readonly sent: Uint8Array[] = [];
  private readonly isStuck: boolean;

  /** @param isStuck  the system takes nothing of it */
  constructor(isStuck: boolean) {
    super();
    this.isStuck = isStuck;
  }

  address(): { address: string; port: number } {
    return { address: "127.0.0.1", port: 1 };
  }

  send(reply: Uint8Array): void {
    this.sent.push(reply);
  }

  getSendQueueCount(): number {
    return this.isStuck ? this.sent.length : 0;
  }

  getSendQueueSize(): number {
    return this.sent.reduce((sum, { length }) => sum + length, 0);
  }

  close(): void {}
}

test("unsentLimitBytes: replies that the system does not take stay as they are; beyond so many bytes they are dropped", () => {
  const stats = noUdpStats();
  const socket = new FakeSocket(true);
  const dispatcher = new Dispatcher(new DispatchTable([echoService()]), { onError: warn });
  const owner = { dispatcher, stats, onError: warn, closeTimeoutMs: 0, onClosed: () => {} };
  const listener = new UdpListener(
    { main: socket as unknown as Socket },
    udpSettings({ unsentLimitBytes: 80 }),
    owner,
  );
  for (const xid of [1, 2, 3, 4])
    socket.emit("message", echoCall(RANDOM_XID + xid, A), { address: "127.0.0.1", port: 9 });
  assert.equal(
    socket.sent.map(hex),
    [1, 2, 3].map((xid) => hex(echoReply(RANDOM_XID + xid, A))),
  );
  assert.is(stats.repliesDropped, 1);
  listener.close();
});

test("closeWhenIdle: at the timeout, a stuck call is given up, new calls are dropped, and a later call finishes", async () => {
  const socket = new FakeSocket(false);
  const receive = (xid: number) =>
    socket.emit("message", echoCall(RANDOM_XID + xid, A), { address: "127.0.0.1", port: 9 });
  const held: { context: CallContext; answer: (data: Uint8Array) => void }[] = [];
  const service = echoService((_, context) => new Promise((answer) => held.push({ context, answer })));
  const dispatcher = new Dispatcher(new DispatchTable([service]), { onError: warn });
  const owner = { dispatcher, stats: noUdpStats(), onError: warn, closeTimeoutMs: 0, onClosed: () => {} };
  const listener = new UdpListener({ main: socket as unknown as Socket }, udpSettings({}), owner);
  receive(1);
  listener.closeWhenIdle(1);
  receive(2);
  const afterTimeout = new Promise<void>((resolve) => held[0]!.context.onGone(resolve)).then(() => {
    receive(3);
    held[1]!.answer(A);
  });
  await until(() => !listener.isOpen, "the port is closed");
  await afterTimeout;
  assert.is(held.length, 2);
  assert.equal(socket.sent.map(xidOf), [RANDOM_XID + 2]);
});

test("a result far too large leaves no memory behind", () => {
  const socket = new FakeSocket(false);
  const dispatcher = new Dispatcher(new DispatchTable([echoService(() => new Uint8Array(1 << 20))]), {
    onError: warn,
  });
  const owner = { dispatcher, stats: noUdpStats(), onError: warn, closeTimeoutMs: 0, onClosed: () => {} };
  const listener = new UdpListener({ main: socket as unknown as Socket }, udpSettings({}), owner);
  socket.emit("message", echoCall(RANDOM_XID, A), { address: "127.0.0.1", port: 9 });
  assert.is(hex(socket.sent[0]!), `5a3c0000 ${SYSTEM_ERR}`);
  assert.ok(listener.writer.capacityBytes < 1 << 20);
  listener.close();
});

test("a reply that throws when it is half written leaves no memory behind", () => {
  const socket = new FakeSocket(false);
  const refusing = echoService(() => {
    throw new CallRefusal("no", { authStat: 999 as AuthStat });
  });
  const dispatcher = new Dispatcher(new DispatchTable([refusing]), { onError: warn });
  const owner = { dispatcher, stats: noUdpStats(), onError: () => {}, closeTimeoutMs: 0, onClosed: () => {} };
  const listener = new UdpListener({ main: socket as unknown as Socket }, udpSettings({}), owner);
  socket.emit("message", echoCall(1, A), { address: "127.0.0.1", port: 9 });
  assert.equal([socket.sent, listener.writer.position], [[], 0]);
  listener.close();
});

test("whatever comes, the server goes on, and answers with nothing but replies", () =>
  withServer({}, async (caller) => {
    const random = seededRandom(SEED);
    const draw = (below: number): number => Math.floor(random() * below);
    const valid = [LONG_CALL, echoCall(7, A), words(7, 0, 2, 0x2000_0e40, 3, 0, 0, 0, 0, 0)];
    const mutated = (): Uint8Array => {
      const message = Uint8Array.from(valid[draw(valid.length)]!);
      for (let i = draw(4); i >= 0; i--) message[draw(message.length)] = draw(3) === 0 ? draw(256) : draw(4);
      return draw(4) === 0 ? message.slice(0, draw(message.length)) : message;
    };
    for (let round = 0; round < 50; round++) {
      for (let i = 0; i < 40; i++) caller.send(mutated());
      await caller.exchange(words(round, 0, 2, 0x2000_0e40, 3, 0, 0, 0, 0, 0));
    }
    assert.ok(caller.messages.length > 1000);
    for (const message of caller.messages) {
      const [mtype, replyStat] = [message[7], message[11]];
      assert.ok(message.length >= 20 && mtype === 1 && (replyStat === 0 || replyStat === 1), hex(message));
    }
  }));

test("callLimitBytes: a larger call is ignored", () =>
  withServer({ listen: { callLimitBytes: 100 } }, async (caller, server) => {
    caller.send(echoCall(1, new Uint8Array(57)));
    assert.is(await answersBefore(caller), 0);
    assert.is(server.stats.udp.datagramsIgnored, 1);
    const data = new Uint8Array(56);
    assert.is(hex(await caller.exchange(echoCall(2, data))), hex(echoReply(2, data)));
  }));

test("replyLimitBytes: a larger reply becomes SYSTEM_ERR; the server is told which option that was", async () => {
  const failures: unknown[] = [];
  const onHandlerError = (error: unknown): void => {
    failures.push(error);
  };
  await withServer({ server: { onHandlerError } }, async (caller) => {
    const fits = new Uint8Array(8800 - 28);
    assert.is((await caller.exchange(echoCall(1, fits))).length, 8800);
    assert.is(hex(await caller.exchange(echoCall(2, new Uint8Array(8773)))), `00000002 ${SYSTEM_ERR}`);
    assert.is(failures.length, 1);
    const { code, message } = failures[0] as RpcProtocolError;
    assert.is(code, "RECORD_TOO_LARGE");
    assert.is(message, "ECHO: the reply has 8804 bytes, the limit is 8800 (replyLimitBytes)");
  });
});

test("replyLimitBytes: it can be raised up to what a datagram holds, and no further", () =>
  withServer({ listen: { replyLimitBytes: 1e9 } }, async (caller) => {
    // The largest that can be asked for: its call has 16 bytes more than its reply.
    const data = new Uint8Array(65_460);
    assert.is((await caller.exchange(echoCall(1, data))).length, 65_488);
  }));

test("a reply of more bytes than a datagram holds becomes SYSTEM_ERR however high the limit", () =>
  withServer({ listen: { replyLimitBytes: 1e9 }, handler: () => new Uint8Array(65_480) }, async (caller) => {
    assert.is(hex(await caller.exchange(echoCall(1, A))), `00000001 ${SYSTEM_ERR}`);
  }));

test("callsInFlightLimit: while so many calls are in flight, further ones are dropped", async () => {
  const gate = new Gate();
  await withServer({ handler: gate.handler, listen: { callsInFlightLimit: 2 } }, async (caller, server) => {
    for (const xid of [1, 2, 3]) caller.send(echoCall(xid, A));
    await until(() => server.stats.udp.callsDropped === 1, "the third call was dropped");
    assert.equal(
      gate.waiting.map(({ context }) => context.xid),
      [1, 2],
    );
    gate.waiting[0]!.open(A);
    await caller.receive(1);
    caller.send(echoCall(3, A));
    await gate.calls(3);
    for (const { open } of gate.waiting) open(A);
    await caller.receive(3);
    assert.equal(caller.messages.map(xidOf).sort(), [1, 2, 3]);
  });
});

test("close: calls in flight are answered first; what comes meanwhile is not", async () => {
  const gate = new Gate();
  await withServer({ handler: gate.handler }, async (caller, server, { port }) => {
    caller.send(echoCall(1, A));
    await gate.calls(1);
    let isClosed = false;
    const closed = server.close().then(() => {
      isClosed = true;
    });
    caller.send(echoCall(2, A));
    await turns();
    assert.is(isClosed, false);
    gate.waiting[0]!.open(A);
    await caller.receive(1);
    await closed;
    assert.equal(caller.messages.map(hex), [hex(echoReply(1, A))]);
    assert.is(gate.waiting.length, 1);
    // The port is free again.
    const next = new RpcServer({ services: [echoService()] });
    assert.is((await next.listenUdp({ port })).port, port);
    await next.close();
  });
});

test("closeTimeoutMs: calls that take longer are given up, and their handlers told", async () => {
  const gate = new Gate();
  const server = { limits: { closeTimeoutMs: 5 } };
  await withServer({ handler: gate.handler, server }, async (caller, rpcServer) => {
    for (const xid of [1, 2]) caller.send(echoCall(xid, A));
    await gate.calls(2);
    const gone: number[] = [];
    const [first, second] = gate.waiting;
    first!.context.onGone(() => gone.push(1));
    second!.context.onGone(() => gone.push(2))();
    await rpcServer.close();
    assert.equal(gone, [1]);
    first!.open(A);
    await turns();
    assert.is(caller.messages.length, 0);
  });
});

test("a listenUdp that fails after binding releases its port", () =>
  withServer({}, async (_caller, server) => {
    const port = (await freePorts(1))[0]!;
    const duplicateCache = { entriesLimit: Number.POSITIVE_INFINITY };
    await failureOfClass(RangeError, server.listenUdp({ port }, { duplicateCache }));
    assert.is((await server.listenUdp({ port })).port, port);
  }));

test.run();
