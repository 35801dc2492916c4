/** UDP brings a call twice when its reply was late or lost: what a server then does. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  type HostPort,
  RpcServer,
  type RpcServerOptions,
  type RpcService,
  type UdpListenOptions,
} from "../../../src/oncrpc/index.ts";
import { bytes, hex, words } from "../../support/bytes.ts";
import { echoCall, echoReply, RANDOM_XID, xidOf } from "../../support/echo-messages.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { lackOfLoopbackSubnet, testThatNeeds } from "../../support/needs.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { turns, until } from "../../support/until.ts";

const A = bytes("61");
const B = bytes("62");
const SYSTEM_ERR = "5a3c0001 00000001 00000000 00000000 00000000 00000005";
const NULL_CALL = words(9, 0, 2, ECHO.prog, ECHO.vers, 0, 0, 0, 0, 0);

type Answer = (data: Uint8Array) => Uint8Array | Promise<Uint8Array>;

/** ECHO, and a procedure 0, that say how often they were carried out. */
class CountingService {
  readonly calls: string[] = [];
  nullCalls = 0;

  /** @param answer  default: what came, and how often anything was carried out by then */
  service(answer: Answer = (data) => bytes(`${hex(data)}0${this.calls.length}`)): RpcService {
    const echo = (data: Uint8Array): Uint8Array | Promise<Uint8Array> => {
      this.calls.push(hex(data));
      return answer(data);
    };
    const nothing = (): void => {
      this.nullCalls += 1;
    };
    const { procedures, ...service } = echoService(echo);
    return { ...service, procedures: new Map([...procedures, [0, { procedure: NULL, handler: nothing }]]) };
  }
}

interface Setting {
  readonly answer?: Answer;
  readonly listen?: UdpListenOptions;
  readonly server?: Omit<RpcServerOptions, "services">;
}

/** Serves the counting service, with a caller. */
async function withServer(
  { answer, listen, server: options }: Setting,
  use: (
    caller: RawDatagrams,
    counted: CountingService,
    server: RpcServer,
    address: HostPort,
  ) => Promise<void>,
): Promise<void> {
  const counted = new CountingService();
  const server = new RpcServer({ services: [counted.service(answer)], ...options });
  const address = await server.listenUdp({}, listen);
  const caller = await RawDatagrams.open(address);
  try {
    await use(caller, counted, server, address);
  } finally {
    caller.destroy();
    await server.close();
  }
}

test("a call that comes again is answered with the same bytes, and not carried out again", () =>
  withServer({}, async (caller, counted, server) => {
    const first = await caller.exchange(echoCall(RANDOM_XID + 1, A));
    assert.is(hex(first), hex(echoReply(RANDOM_XID + 1, bytes("6101"))));
    await caller.exchange(echoCall(RANDOM_XID + 2, B));
    assert.is(hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))), hex(first));
    assert.is(hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))), hex(first));
    assert.equal(counted.calls, ["61", "62"]);
    const { calls, duplicatesAnswered, duplicatesDropped } = server.stats.udp;
    assert.equal([calls, duplicatesAnswered, duplicatesDropped], [2, 2, 0]);
  }));

test("a call that comes again while it is in progress is dropped; it is answered once, and from then on from memory", async () => {
  const waiting: (() => void)[] = [];
  const answer: Answer = (data) => new Promise((resolve) => waiting.push(() => resolve(data)));
  await withServer({ answer }, async (caller, counted, server) => {
    for (let i = 0; i < 3; i++) caller.send(echoCall(RANDOM_XID + 1, A));
    await until(() => server.stats.udp.duplicatesDropped === 2, "both duplicates were dropped");
    assert.equal(counted.calls, ["61"]);
    waiting[0]!();
    await caller.receive(1);
    assert.is(hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))), hex(echoReply(RANDOM_XID + 1, A)));
    assert.is(caller.messages.length, 2);
    assert.equal(counted.calls, ["61"]);
  });
});

test("a call that comes again while its credential is judged is dropped, too", async () => {
  const judging: (() => void)[] = [];
  const authenticate = (): Promise<AuthStat> =>
    new Promise((resolve) => judging.push(() => resolve(AuthStat.AUTH_OK)));
  await withServer({ server: { authenticate } }, async (caller, counted, server) => {
    for (let i = 0; i < 2; i++) caller.send(echoCall(RANDOM_XID + 1, A));
    await until(() => server.stats.udp.duplicatesDropped === 1, "the duplicate was dropped");
    judging[0]!();
    await caller.receive(1);
    assert.equal([judging.length, counted.calls.length], [1, 1]);
  });
});

testThatNeeds(
  lackOfLoopbackSubnet(),
  "two callers with the same xid do not get each other's replies: the key has address and port",
  () =>
    withServer({}, async (caller, counted, server, address) => {
      const { port } = caller.address;
      const otherPort = await RawDatagrams.open(address);
      assert.is(
        hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))),
        hex(echoReply(RANDOM_XID + 1, bytes("6101"))),
      );
      assert.is(
        hex(await otherPort.exchange(echoCall(RANDOM_XID + 1, A))),
        hex(echoReply(RANDOM_XID + 1, bytes("6102"))),
      );
      // Another machine, as it were, with the very same port.
      const otherAddress = await RawDatagrams.open(address, "127.0.0.2", port);
      assert.is(
        hex(await otherAddress.exchange(echoCall(RANDOM_XID + 1, A))),
        hex(echoReply(RANDOM_XID + 1, bytes("6103"))),
      );
      assert.is(
        hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))),
        hex(echoReply(RANDOM_XID + 1, bytes("6101"))),
      );
      assert.is(counted.calls.length, 3);
      assert.is(server.stats.udp.duplicatesAnswered, 1);
      otherPort.destroy();
      otherAddress.destroy();
    }),
);

testThatNeeds(
  lackOfLoopbackSubnet(),
  "two callers with the same xid and port whose calls are in progress at the same time are both answered",
  async () => {
    const waiting: ((data: Uint8Array) => void)[] = [];
    const answer: Answer = () => new Promise((resolve) => waiting.push(resolve));
    await withServer({ answer }, async (caller, _counted, _server, address) => {
      const other = await RawDatagrams.open(address, "127.0.0.2", caller.address.port);
      caller.send(echoCall(RANDOM_XID + 1, A));
      await until(() => waiting.length === 1, "the first call is in progress");
      other.send(echoCall(RANDOM_XID + 1, A));
      await until(() => waiting.length === 2, "both calls are in progress");
      waiting[1]!(B);
      waiting[0]!(A);
      assert.is(hex((await caller.receive(1))[0]!), hex(echoReply(RANDOM_XID + 1, A)));
      assert.is(hex((await other.receive(1))[0]!), hex(echoReply(RANDOM_XID + 1, B)));
      for (const peer of [caller, other]) await peer.exchange(echoCall(RANDOM_XID + 1, A));
      assert.is(hex(caller.messages[1]!), hex(echoReply(RANDOM_XID + 1, A)));
      assert.is(hex(other.messages[1]!), hex(echoReply(RANDOM_XID + 1, B)));
      assert.is(waiting.length, 2);
      other.destroy();
    });
  },
);

test("the same xid with other arguments is another call: a client that was started anew may use it again", () =>
  withServer({}, async (caller, counted) => {
    assert.is(
      hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))),
      hex(echoReply(RANDOM_XID + 1, bytes("6101"))),
    );
    assert.is(
      hex(await caller.exchange(echoCall(RANDOM_XID + 1, B))),
      hex(echoReply(RANDOM_XID + 1, bytes("6202"))),
    );
    assert.is(
      hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))),
      hex(echoReply(RANDOM_XID + 1, bytes("6101"))),
    );
    assert.equal(counted.calls, ["61", "62"]);
  }));

test("the same call to another socket of the server is another call", () =>
  withServer({}, async (caller, counted, server) => {
    const second = await server.listenUdp();
    await caller.exchange(echoCall(RANDOM_XID + 1, A));
    caller.send(echoCall(RANDOM_XID + 1, A), second);
    await caller.receive(2);
    assert.is(counted.calls.length, 2);
  }));

test("a call that failed is not tried again: its SYSTEM_ERR is its answer", async () => {
  const answer: Answer = () => {
    throw new Error("out of luck");
  };
  await withServer({ answer }, async (caller, counted) => {
    for (let i = 0; i < 2; i++)
      assert.is(hex(await caller.exchange(echoCall(RANDOM_XID + 1, A))), SYSTEM_ERR);
    assert.is(counted.calls.length, 1);
  });
});

test("procedure 0 does nothing, so it is carried out each time, and takes up no memory", () =>
  withServer({}, async (caller, counted, server) => {
    for (let i = 0; i < 2; i++) assert.is((await caller.exchange(NULL_CALL)).length, 24);
    assert.is(counted.nullCalls, 2);
    assert.is(server.stats.udp.duplicatesAnswered, 0);
  }));

test("duplicateCache false: every call is carried out", () =>
  withServer({ listen: { duplicateCache: false } }, async (caller, counted, server) => {
    for (let i = 0; i < 2; i++) await caller.exchange(echoCall(RANDOM_XID + 1, A));
    assert.is(counted.calls.length, 2);
    assert.is(server.stats.udp.calls, 2);
  }));

test("entriesLimit: with one more call, the one that was longest not asked for is forgotten", () =>
  withServer({ listen: { duplicateCache: { entriesLimit: 4 } } }, async (caller, counted) => {
    for (const xid of [1, 2, 3, 4]) await caller.exchange(echoCall(RANDOM_XID + xid, A));
    await caller.exchange(echoCall(RANDOM_XID + 1, A));
    await caller.exchange(echoCall(RANDOM_XID + 5, A));
    assert.is(counted.calls.length, 5);
    for (const xid of [1, 3, 4, 5]) await caller.exchange(echoCall(RANDOM_XID + xid, A));
    assert.is(counted.calls.length, 5);
    await caller.exchange(echoCall(RANDOM_XID + 2, A));
    assert.is(counted.calls.length, 6);
  }));

test("a call that comes again and again takes up no more room than one", () =>
  withServer({ listen: { duplicateCache: { entriesLimit: 4 } } }, async (caller, counted) => {
    for (const xid of [1, 2, 3, 3, 3, 3, 3, 3, 1, 2]) await caller.exchange(echoCall(RANDOM_XID + xid, A));
    assert.is(counted.calls.length, 3);
  }));

test("bytesLimit: a reply that is larger displaces no other; its call is not carried out again, nor answered", () =>
  withServer({ listen: { duplicateCache: { bytesLimit: 200 } } }, async (caller, counted, server) => {
    const large = new Uint8Array(200);
    await caller.exchange(echoCall(RANDOM_XID + 1, A));
    assert.is((await caller.exchange(echoCall(RANDOM_XID + 2, large))).length, 232);
    caller.send(echoCall(RANDOM_XID + 2, large));
    await until(() => server.stats.udp.duplicatesDropped === 1, "the duplicate was dropped");
    await caller.exchange(echoCall(RANDOM_XID + 1, A));
    assert.equal([counted.calls.length, caller.messages.length], [2, 3]);
  }));

test("lifetimeMs: a call that is too old is carried out again", () =>
  withServer({ listen: { duplicateCache: { lifetimeMs: -1 } } }, async (caller, counted) => {
    for (let i = 0; i < 2; i++) await caller.exchange(echoCall(RANDOM_XID + 1, A));
    assert.is(counted.calls.length, 2);
  }));

test("a reply that is asked for again goes to whoever asks, from the socket that was asked", () =>
  withServer({}, async (caller, _counted, _server, address) => {
    for (const xid of [1, 2, 1]) await caller.exchange(echoCall(RANDOM_XID + xid, A));
    assert.equal(
      caller.messages.map((reply) => xidOf(reply) - RANDOM_XID),
      [1, 2, 1],
    );
    for (const sender of caller.senders) assert.equal(sender, address);
  }));

test("a call in progress when the server closes by force leaves nothing behind", async () => {
  const answer: Answer = () => new Promise(() => {});
  const server = { limits: { closeTimeoutMs: 1 } };
  await withServer({ answer, server }, async (caller, counted, rpcServer) => {
    caller.send(echoCall(RANDOM_XID + 1, A));
    await until(() => counted.calls.length === 1, "the call is in progress");
    await rpcServer.close();
    caller.send(echoCall(RANDOM_XID + 1, A));
    await turns();
    assert.equal([counted.calls.length, caller.messages.length], [1, 0]);
  });
});

test.run();
