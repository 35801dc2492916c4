import { execFile } from "node:child_process";
import { Socket } from "node:dgram";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Authenticate,
  AuthFlavor,
  AuthStat,
  RpcAcceptedError,
  RpcCancelledError,
  RpcProtocolError,
  RpcServer,
  RpcTimeoutError,
  RpcTransportError,
  RpcUdpClient,
  type RpcUdpClientOptions,
} from "../../../src/oncrpc/index.ts";
import { retransmissionDelayMs } from "../../../src/oncrpc/udp/retransmission.ts";
import { XdrError } from "../../../src/xdr/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { echoCall, echoReply, xidOf } from "../../support/echo-messages.ts";
import { ECHO, ECHO_LIMIT_BYTES, type EchoHandler, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOfIpv6, testThatNeeds } from "../../support/needs.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { turns, until } from "../../support/until.ts";

const A = bytes("61");
const B = bytes("62");
/** An empty label: no need to ask anybody. */
const NO_HOST = "no..host";
/** So that a test need not wait. */
const AT_ONCE = { minMs: 1, maxMs: 8 };

/** A client of a server that is a bare socket: the test answers by hand. */
async function withSocket(
  options: RpcUdpClientOptions,
  use: (client: RpcUdpClient, server: RawDatagrams) => Promise<void>,
): Promise<void> {
  const server = await RawDatagrams.open();
  const client = new RpcUdpClient(server.address, options);
  try {
    await use(client, server);
  } finally {
    client.close();
    server.destroy();
  }
}

/** A client of a server of ECHO. */
async function withServer(
  use: (client: RpcUdpClient, server: RpcServer) => Promise<void>,
  options: RpcUdpClientOptions = {},
  handler?: EchoHandler,
  authenticate?: Authenticate,
): Promise<void> {
  const hooks = authenticate === undefined ? {} : { authenticate };
  const server = new RpcServer({ services: [echoService(handler)], ...hooks });
  const client = new RpcUdpClient(await server.listenUdp(), options);
  try {
    await use(client, server);
  } finally {
    client.close();
    await server.close();
  }
}

test("calls go out as RFC 5531 has them, one a datagram, and results come back", () =>
  withSocket({}, async (client, server) => {
    const result = client.call(ECHO, A);
    const [message] = await server.receive(1);
    assert.is(hex(message!), hex(echoCall(xidOf(message!), A)));
    server.answer(0, echoReply(xidOf(message!), B));
    assert.is(hex(await result), "62");
    assert.is(client.callsInFlight, 0);
    assert.equal(client.stats, { retransmissions: 0, repliesDropped: 0 });
  }));

test("a thousand calls in flight each get their own result", () =>
  withServer(async (client) => {
    const values = Array.from({ length: 1000 }, (_, i) => words(i));
    const results = await Promise.all(values.map((value) => client.call(ECHO, value)));
    assert.equal(results.map(hex), values.map(hex));
    await client.call(NULL, undefined);
  }));

test("calls go out in the order in which they were made, also those that waited for the socket", () =>
  withSocket({}, async (client, server) => {
    const values = Array.from({ length: 100 }, (_, i) => bytes(i.toString(16).padStart(2, "0")));
    const results = values.map((value) => client.call(ECHO, value));
    const messages = await server.receive(100);
    assert.equal(
      messages.map((message) => message[44]),
      values.map((value) => value[0]),
    );
    for (const [i, message] of messages.entries()) server.answer(i, echoReply(xidOf(message), A));
    await Promise.all(results);
  }));

test("replies may come in any order", () =>
  withSocket({}, async (client, server) => {
    const results = [A, B].map((data) => client.call(ECHO, data));
    const messages = await server.receive(2);
    for (const i of [1, 0]) server.answer(i, echoReply(xidOf(messages[i]!), messages[i]!.slice(44, 45)));
    assert.equal((await Promise.all(results)).map(hex), ["61", "62"]);
  }));

test("a call without a reply is sent again, the very same bytes, until there is one", () =>
  withSocket({ retransmission: AT_ONCE }, async (client, server) => {
    const result = client.call(ECHO, A);
    const messages = await server.receive(4);
    assert.is(new Set(messages.map(hex)).size, 1);
    assert.is(client.callsInFlight, 1);
    server.answer(3, echoReply(xidOf(messages[3]!), B));
    assert.is(hex(await result), "62");
    assert.ok(client.stats.retransmissions >= 3);
    const sent = server.messages.length;
    await turns();
    assert.is(server.messages.length, sent);
  }));

test("each call keeps its own time: one that is answered is not sent again with those that are not", () =>
  withSocket({ retransmission: AT_ONCE }, async (client, server) => {
    const [quick, slow] = [client.call(ECHO, A), client.call(ECHO, B)];
    const messages = await server.receive(2);
    server.answer(0, echoReply(xidOf(messages[0]!), A));
    await quick;
    await turns();
    const sent = (data: Uint8Array): number =>
      server.messages.filter((message) => message[44] === data[0]).length;
    const [quickSent, slowSent] = [sent(A), sent(B)];
    await until(() => sent(B) >= slowSent + 2, "the other was sent again, and again");
    assert.is(sent(A), quickSent);
    server.answer(1, echoReply(xidOf(messages[1]!), B));
    await slow;
  }));

test("a server that never answers: RpcTimeoutError; the call may have been carried out", () =>
  withSocket({ retransmission: AT_ONCE }, async (client, server) => {
    const error = await failureOfClass(RpcTimeoutError, client.call(ECHO, A, { timeoutMs: 30 }));
    assert.equal([error.code, error.timeoutMs, error.sent], ["CALL_TIMEOUT", 30, true]);
    assert.is(error.message, `ECHO: no reply from ${client.target} within 30 ms`);
    assert.is(client.callsInFlight, 0);
    // Its late reply is dropped.
    server.answer(0, echoReply(xidOf(server.messages[0]!), A));
    await until(() => client.stats.repliesDropped === 1, "the late reply was dropped");
  }));

test("the wait doubles with each time, up to maxMs, and is longer by up to a half", () => {
  const options = { minMs: 100, maxMs: 1000 };
  const waits = [1, 2, 3, 4, 5, 100].map((sends) => retransmissionDelayMs(sends, 0, options));
  assert.equal(waits, [100, 200, 400, 800, 1000, 1000]);
  assert.equal(
    [1, 2, 100].map((sends) => retransmissionDelayMs(sends, 1, options)),
    [150, 300, 1500],
  );
  // RFC 8085 §3.1.1: a second where the round-trip time is not known.
  assert.is(retransmissionDelayMs(1, 0, {}), 1000);
});

test("the second reply to a call is dropped", () =>
  withSocket({}, async (client, server) => {
    const result = client.call(ECHO, A);
    const [message] = await server.receive(1);
    for (const data of [A, B]) server.answer(0, echoReply(xidOf(message!), data));
    assert.is(hex(await result), "61");
    await until(() => client.stats.repliesDropped === 1, "the second was dropped");
  }));

test("a reply from another address than the one called does not count", () =>
  withSocket({}, async (client, server) => {
    const forger = await RawDatagrams.open();
    const otherHost = await RawDatagrams.open(undefined, "127.0.0.2", server.address.port);
    const result = client.call(ECHO, A);
    const [message] = await server.receive(1);
    for (const stranger of [forger, otherHost]) {
      for (let i = 0; i < 3; i++) stranger.send(echoReply(xidOf(message!), B), server.senders[0]);
    }
    await turns();
    assert.is(client.callsInFlight, 1);
    server.answer(0, echoReply(xidOf(message!), A));
    assert.is(hex(await result), "61");
    assert.is(client.stats.repliesDropped, 0);
    forger.destroy();
    otherHost.destroy();
  }));

test("what the server sends that is no reply, or a reply to nobody, is dropped; the call goes on", () =>
  withSocket({}, async (client, server) => {
    const result = client.call(ECHO, A);
    const [message] = await server.receive(1);
    const xid = xidOf(message!);
    const garbage = [
      bytes(""),
      bytes("00"),
      words(xid),
      echoCall(xid, A),
      echoReply(xid ^ 1, B),
      words(xid, 7),
    ];
    for (const data of garbage) server.answer(0, data);
    server.answer(0, echoReply(xid, A));
    assert.is(hex(await result), "61");
    assert.is(client.stats.repliesDropped, garbage.length);
  }));

test("a reply that is cut short fails its call with BAD_REPLY, wherever it is cut", () =>
  withSocket({}, async (client, server) => {
    const { length } = echoReply(1, A);
    for (let end = 8; end < length; end++) {
      const failure = failureOfClass(RpcProtocolError, client.call(ECHO, A));
      await server.receive(end - 7);
      server.answer(end - 8, echoReply(xidOf(server.messages.at(-1)!), A).slice(0, end));
      assert.is((await failure).code, "BAD_REPLY");
    }
  }));

test("what a server refuses is told as over TCP", () =>
  withServer(async (client) => {
    const error = await failureOfClass(RpcAcceptedError, client.call({ ...ECHO, vers: 9 }, A));
    assert.equal([error.code, error.mismatchInfo], ["PROG_MISMATCH", { low: 3, high: 3 }]);
  }));

test("nobody on the port (ICMP): calls fail at once with RpcTransportError CONNECT_FAILED, in words", async () => {
  const [port] = (await freePorts(1)) as [number];
  const client = new RpcUdpClient({ host: "127.0.0.1", port });
  const failures = [A, B].map((data) => failureOfClass(RpcTransportError, client.call(ECHO, data)));
  for (const error of await Promise.all(failures)) {
    assert.is(error.code, "CONNECT_FAILED");
    assert.is(error.message, `ECHO: cannot reach 127.0.0.1:${port}: connection refused (ECONNREFUSED)`);
    assert.is((error.cause as { code: string }).code, "ECONNREFUSED");
  }
  assert.is(client.callsInFlight, 0);
  // As soon as there is somebody, the next call reaches him.
  const server = new RpcServer({ services: [echoService()] });
  await server.listenUdp({ port });
  assert.is(hex(await client.call(ECHO, A)), "61");
  client.close();
  await server.close();
});

test("a server that goes away fails the calls in flight at once; they may have been carried out", () =>
  withSocket({ retransmission: AT_ONCE }, async (client, server) => {
    const result = client.call(ECHO, A);
    await server.receive(1);
    server.answer(0, echoReply(xidOf(server.messages[0]!), A));
    await result;
    const failure = failureOfClass(RpcTransportError, client.call(ECHO, B));
    await server.receive(2);
    server.destroy();
    const error = await failure;
    assert.equal([error.code, error.sent], ["CONNECT_FAILED", true]);
  }));

testThatNeeds(
  lackOfIpv6(),
  "IPv6: a server is called by its address, and by localhost though nobody is on 127.0.0.1",
  async () => {
    const server = new RpcServer({ services: [echoService()] });
    const { port } = await server.listenUdp({ host: "::1" });
    for (const host of ["::1", "0:0:0:0:0:0:0:1", "localhost"]) {
      const client = new RpcUdpClient({ host, port });
      const results = [A, B].map((data) => client.call(ECHO, data));
      assert.equal((await Promise.all(results)).map(hex), ["61", "62"]);
      client.close();
    }
    await server.close();
  },
);

test("localhost with nobody there is refused, by the name that was given", async () => {
  const [port] = (await freePorts(1)) as [number];
  const client = new RpcUdpClient({ host: "localhost", port });
  const error = await failureOfClass(RpcTransportError, client.call(ECHO, A));
  assert.is(error.message, `ECHO: cannot reach localhost:${port}: connection refused (ECONNREFUSED)`);
  client.close();
});

test("a call outlasts a moment in which a known server's port is closed, unless retransmission is off", async () => {
  for (const [timeoutMs, expected] of [
    [7_200_000, B],
    [3_600_000, "CONNECT_FAILED"],
  ] as const)
    await withSocket({ timeoutMs, retransmission: { minMs: 3_600_000 } }, async (client, server) => {
      const first = client.call(ECHO, A);
      await server.receive(1);
      server.answer(0, echoReply(xidOf(server.messages[0]!), A));
      await first;
      const { host, port } = server.address;
      server.destroy();
      const result = client.call(ECHO, B).catch(({ code }) => code);
      const successor = await RawDatagrams.open(undefined, host, port);
      successor.socket.on("message", (message) => successor.answer(0, echoReply(xidOf(message), B)));
      assert.equal(await result.finally(() => successor.destroy()), expected);
    });
});

test("a host that has no address, or a port that is none, fails the call: it was certainly not sent", async () => {
  for (const [address, problem] of [
    [{ host: NO_HOST, port: 1 }, "no such host (ENOTFOUND)"],
    [{ host: "127.0.0.1", port: 0 }, "Port should be > 0 and < 65536. Received type number (0)."],
  ] as const) {
    const client = new RpcUdpClient(address);
    const error = await failureOfClass(RpcTransportError, client.call(ECHO, A));
    assert.is(error.message, `ECHO: cannot reach ${address.host}:${address.port}: ${problem}`);
    assert.equal([error.code, error.sent], ["CONNECT_FAILED", false]);
    client.close();
  }
});

/** Has sending fail with an error of the system, as long as `use` takes. */
async function withSendFailing(code: string, use: () => Promise<void>): Promise<void> {
  const { send } = Socket.prototype;
  const failing = (_message: unknown, onSent: (error: Error) => void): void => {
    process.nextTick(onSent, Object.assign(new Error(`send ${code}`), { code }));
  };
  Socket.prototype.send = failing as typeof send;
  try {
    await use();
  } finally {
    Socket.prototype.send = send;
  }
}

test("a datagram that the network has no room for (EMSGSIZE) fails its call with RECORD_TOO_LARGE", () =>
  withServer(async (client) => {
    await client.call(ECHO, A);
    await withSendFailing("EMSGSIZE", async () => {
      for (const call of [client.call(ECHO, A), client.send(ECHO, A)]) {
        const error = await failureOfClass(RpcProtocolError, call);
        assert.is(error.code, "RECORD_TOO_LARGE");
        assert.is(error.message, "ECHO: the network cannot send a datagram of 48 bytes");
      }
    });
    assert.is(hex(await client.call(ECHO, B)), "62");
  }));

test("a datagram that finds no memory (ENOBUFS) is as good as lost: it is sent again", () =>
  withServer(
    async (client, server) => {
      await client.call(ECHO, A);
      let result: Promise<Uint8Array> | undefined;
      await withSendFailing("ENOBUFS", async () => {
        result = client.call(ECHO, B);
        await until(() => client.stats.retransmissions >= 2, "it was tried again");
      });
      assert.is(hex((await result)!), "62");
      assert.is(server.stats.udp.calls, 2);
    },
    { retransmission: AT_ONCE },
  ));

test("a datagram that the system does not let out fails the calls at once: the first was certainly not sent", () =>
  withServer(async (client) => {
    await client.call(ECHO, A);
    await withSendFailing("ENETUNREACH", async () => {
      const calls = [client.call(ECHO, A), client.call(ECHO, B)];
      for (const call of calls) {
        const error = await failureOfClass(RpcTransportError, call);
        assert.is(error.message, `ECHO: cannot reach ${client.target}: network unreachable (ENETUNREACH)`);
        assert.equal([error.code, error.sent], ["CONNECT_FAILED", call !== calls[0]]);
      }
      const oneWay = await failureOfClass(RpcTransportError, client.send(ECHO, A));
      assert.equal([oneWay.code, oneWay.sent], ["CONNECT_FAILED", false]);
    });
    assert.is(hex(await client.call(ECHO, B)), "62");
  }));

test("callLimitBytes: a larger call fails with RECORD_TOO_LARGE, and is not sent", () =>
  withServer(async (client, server) => {
    const error = await failureOfClass(RpcProtocolError, client.call(ECHO, new Uint8Array(8757)));
    assert.is(error.code, "RECORD_TOO_LARGE");
    assert.is(error.message, "ECHO: the call has 8804 bytes, the limit is 8800 (callLimitBytes)");
    assert.is((await client.call(ECHO, new Uint8Array(8756))).length, 8756);
    assert.is(server.stats.udp.calls, 1);
  }));

test("callLimitBytes: it can be raised up to what a datagram holds, and no further", () =>
  withSocket({ callLimitBytes: 1e9 }, async (client, server) => {
    const error = await failureOfClass(RpcProtocolError, client.call(ECHO, new Uint8Array(65_464)));
    assert.is(error.message, "ECHO: the call has 65508 bytes, the limit is 65507");
    const result = client.call(ECHO, new Uint8Array(65_460));
    const [message] = await server.receive(1);
    assert.is(message!.length, 65_504);
    // The largest reply is taken, too.
    server.answer(0, echoReply(xidOf(message!), new Uint8Array(65_476)));
    assert.is((await result).length, 65_476);
  }));

test("arguments that have no XDR form fail the call with XdrError, and disturb no other", () =>
  withServer(async (client) => {
    const good = client.call(ECHO, A);
    await failureOfClass(XdrError, client.call(ECHO, new Uint8Array(ECHO_LIMIT_BYTES + 1)));
    assert.is(hex(await good), "61");
    assert.is(client.callsInFlight, 0);
  }));

test("signal: an aborted call fails at once, and is not sent again", () =>
  withSocket({ retransmission: AT_ONCE }, async (client, server) => {
    const controller = new AbortController();
    const failure = failureOfClass(RpcCancelledError, client.call(ECHO, A, { signal: controller.signal }));
    await server.receive(1);
    controller.abort();
    const error = await failure;
    assert.equal([error.code, error.sent], ["CALL_ABORTED", true]);
    assert.is(client.callsInFlight, 0);
    const sent = server.messages.length;
    // Another call is sent again meanwhile.
    void client.call(ECHO, B).catch(() => {});
    await until(
      () => server.messages.filter((message) => message[44] === 0x62).length > 2,
      "that was sent again",
    );
    assert.ok(server.messages.filter((message) => message[44] === 0x61).length <= sent);
  }));

test("signal: one that is aborted already, or before the socket is there, sends nothing", () =>
  withSocket({}, async (client, server) => {
    const before = await failureOfClass(
      RpcCancelledError,
      client.call(ECHO, A, { signal: AbortSignal.abort() }),
    );
    assert.equal([before.code, before.sent], ["CALL_ABORTED", false]);
    const controller = new AbortController();
    const failure = failureOfClass(RpcCancelledError, client.call(ECHO, A, { signal: controller.signal }));
    controller.abort();
    assert.is((await failure).sent, false);
    const other = client.call(ECHO, B);
    const [message] = await server.receive(1);
    server.answer(0, echoReply(xidOf(message!), B));
    await other;
    assert.is(server.messages.length, 1);
  }));

test("close: calls in flight and later ones fail with RpcCancelledError CLIENT_CLOSED", () =>
  withSocket({}, async (client, server) => {
    const failure = failureOfClass(RpcCancelledError, client.call(ECHO, A));
    await server.receive(1);
    client.close();
    client.close();
    assert.equal([(await failure).code, (await failure).sent], ["CLIENT_CLOSED", true]);
    for (const late of [client.call(ECHO, A), client.send(ECHO, A)]) {
      const error = await failureOfClass(RpcCancelledError, late);
      assert.equal([error.code, error.sent], ["CLIENT_CLOSED", false]);
      assert.is(error.message, `ECHO: the client of ${client.target} is closed`);
    }
  }));

test("close: also while the name is looked up, with calls of both kinds waiting", async () => {
  const client = new RpcUdpClient({ host: "localhost", port: 1 });
  const failures = [client.call(ECHO, A), client.send(ECHO, A)].map((call) =>
    failureOfClass(RpcCancelledError, call),
  );
  client.close();
  for (const { sent } of await Promise.all(failures)) assert.is(sent, false);
});

test("send: the call is sent once, and nothing waits for a reply; one that comes is dropped", () =>
  withSocket({ retransmission: AT_ONCE }, async (client, server) => {
    await client.send(ECHO, A);
    await client.send(ECHO, B);
    const messages = await server.receive(2);
    assert.equal(
      messages.map((message) => message[44]),
      [0x61, 0x62],
    );
    assert.is(client.callsInFlight, 0);
    server.answer(0, echoReply(xidOf(messages[0]!), A));
    await until(() => client.stats.repliesDropped === 1, "the reply was dropped");
    assert.is(server.messages.length, 2);
  }));

test("send: fails where a call would: too large, no such host", async () => {
  const client = new RpcUdpClient({ host: NO_HOST, port: 1 });
  assert.is(
    (await failureOfClass(RpcProtocolError, client.send(ECHO, new Uint8Array(9000)))).code,
    "RECORD_TOO_LARGE",
  );
  const error = await failureOfClass(RpcTransportError, client.send(ECHO, A));
  assert.is(error.message, `ECHO: cannot reach ${NO_HOST}:1: no such host (ENOTFOUND)`);
  client.close();
});

test("credential: it goes with each call; an AUTH_SHORT that the server hands out is used in its place, where there are replies", async () => {
  const flavors: string[] = [];
  const short = words(1, 2, 3);
  const known = { flavor: "sys", stamp: 1, machineName: "m", uid: 5, gid: 6, gids: [] } as const;
  const authenticate: Authenticate = ({ credential }) => {
    flavors.push(credential.flavor);
    if (credential.flavor === "short" && flavors.length > 2) return AuthStat.AUTH_REJECTEDCRED;
    return { credential: known, verifier: { flavor: AuthFlavor.AUTH_SHORT, body: short } };
  };
  await withServer(
    async (client) => {
      for (const data of [A, B, A]) assert.is(hex(await client.call(ECHO, data)), hex(data));
      assert.equal(flavors, ["sys", "short", "short", "sys"]);
      // Nobody would hear that the short one is forgotten.
      await client.send(ECHO, A);
      await until(() => flavors.length === 5, "the call without a reply came");
      assert.is(flavors[4], "sys");
    },
    { credential: known },
    undefined,
    authenticate,
  );
});

const SOURCE = join(dirname(fileURLToPath(import.meta.url)), "../../../src");

const CALL_AND_LEAVE = `
  import { RpcUdpClient } from "./oncrpc/index.ts";
  import { ECHO } from "../test/support/echo-service.ts";
  const client = new RpcUdpClient({ host: "127.0.0.1", port: Number(process.argv[2]) }, { timeoutMs: 1e9 });
  console.log(Buffer.from(await client.call(ECHO, Buffer.from("hello"))).toString());
`;

test("a program whose calls are done ends, though it did not close the client; while one waits, it stays", () =>
  withSocket({}, async (_, server) => {
    const args = [await Bundles.ofScript(CALL_AND_LEAVE, SOURCE), String(server.address.port)];
    const ended = promisify(execFile)(process.execPath, args);
    const [first] = await server.receive(2);
    server.answer(1, echoReply(xidOf(first!), Buffer.from("hello")));
    assert.is((await ended).stdout, "hello\n");
  }));

test("messages of several calls never mix, though they lie in one piece of memory", () =>
  withSocket({ callLimitBytes: 20_000 }, async (client, server) => {
    const sizes = [5000, 5000, 5000, 19_000, 3, 12_000];
    const values = sizes.map((size, i) => new Uint8Array(size).fill(i + 1));
    const results = values.map((value) => client.call(ECHO, value));
    const messages = await server.receive(sizes.length);
    messages.forEach((message, i) => {
      assert.is(hex(message), hex(echoCall(xidOf(message), values[i]!)));
      server.answer(i, concat(echoReply(xidOf(message), words(i))));
    });
    assert.equal(
      (await Promise.all(results)).map(hex),
      sizes.map((_, i) => hex(words(i))),
    );
  }));

test.run();
