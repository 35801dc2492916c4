import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AcceptStat,
  AuthStat,
  CallRefusal,
  type FailedCall,
  type RefusedWith,
  RpcServer,
  type RpcService,
} from "../../../src/oncrpc/index.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { ECHO, ECHO_VERS, type EchoHandler, echoService } from "../../support/echo-service.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { AUTH_SYS, EXCHANGES, NO_AUTH, NOT_CALLS, NULL_CALL, NULL_REPLY } from "./reply-cases.ts";

/** Serves ECHO as versions 3 and 5, and talks to it in bytes. */
async function withPeer(
  use: (peer: RawPeer, failures: [unknown, FailedCall][]) => Promise<void>,
  handler?: EchoHandler,
): Promise<void> {
  const failures: [unknown, FailedCall][] = [];
  const echo = echoService(handler);
  const newer: RpcService = { ...echoService(), vers: 5 };
  const server = new RpcServer({
    services: [newer, echo],
    onHandlerError: (error, call) => failures.push([error, call]),
  });
  const peer = await RawPeer.connect(await server.listen());
  try {
    await use(peer, failures);
  } finally {
    peer.destroy();
    await server.close();
  }
}

/** The same over UDP. */
async function withDatagrams(use: (peer: RawDatagrams) => Promise<void>): Promise<void> {
  const server = new RpcServer({ services: [{ ...echoService(), vers: 5 }, echoService()] });
  const peer = await RawDatagrams.open(await server.listenUdp());
  try {
    await use(peer);
  } finally {
    peer.destroy();
    await server.close();
  }
}

for (const { title, sent, expected } of EXCHANGES) {
  const exchange = async (peer: RawPeer | RawDatagrams): Promise<void> => {
    assert.is(hex(await peer.exchange(bytes(sent))), hex(bytes(expected)));
    // Whatever was wrong with the call, the connection still serves the next.
    assert.is(hex(await peer.exchange(bytes(NULL_CALL))), hex(bytes(NULL_REPLY)));
  };
  test(title, () => withPeer(exchange));
  test(`UDP: ${title}`, () => withDatagrams(exchange));
}

const ECHO_CALL = bytes(`00000001 00000000 00000002 20000e40 00000003 00000001 ${NO_AUTH} 00000001 61000000`);
const SYSTEM_ERR = "00000001 00000001 00000000 00000000 00000000 00000005";

const problem = new Error("out of luck");

for (const [title, handler] of [
  [
    "throws",
    () => {
      throw problem;
    },
  ],
  ["rejects", () => Promise.reject(problem)],
  [
    "rejects later",
    async () => {
      await new Promise((resolve) => setImmediate(resolve));
      throw problem;
    },
  ],
] as const) {
  test(`RFC 5531 §9: a handler that ${title} is answered SYSTEM_ERR; the cause stays here`, () =>
    withPeer(async (peer, failures) => {
      assert.is(hex(await peer.exchange(ECHO_CALL)), hex(bytes(SYSTEM_ERR)));
      assert.is(hex(await peer.exchange(bytes(NULL_CALL))), hex(bytes(NULL_REPLY)));
      const [[error, call] = []] = failures;
      assert.is(failures.length, 1);
      assert.is(error, problem);
      assert.equal([call?.procedure, call?.xid], ["ECHO", 1]);
      assert.match(call!.peer, /^127\.0\.0\.1:\d+$/);
    }, handler));
}

test("a result that does not encode is answered SYSTEM_ERR, and nothing of it is sent", () =>
  withPeer(
    async (peer, failures) => {
      assert.is(hex(await peer.exchange(ECHO_CALL)), hex(bytes(SYSTEM_ERR)));
      assert.is((failures[0]![0] as { code: string }).code, "XDR_TOO_LONG");
    },
    () => new Uint8Array(1024 * 1024 + 1),
  ));

test("a codec that fails other than on bad bytes is the server's fault: SYSTEM_ERR", async () => {
  const broken = {
    ...ECHO,
    args: {
      encode() {},
      decode(): Uint8Array {
        throw problem;
      },
    },
  };
  const services = [
    { ...echoService(), procedures: new Map([[1, { procedure: broken, handler: () => new Uint8Array(0) }]]) },
  ];
  const server = new RpcServer({ services });
  const peer = await RawPeer.connect(await server.listen());
  assert.is(hex(await peer.exchange(ECHO_CALL)), hex(bytes(SYSTEM_ERR)));
  peer.destroy();
  await server.close();
});

for (const [what, message] of NOT_CALLS) {
  test(`a record that ${what} closes the connection, after the calls before it are answered`, () =>
    withPeer(async (peer) => {
      peer.send(concat(record(bytes(NULL_CALL)), record(bytes(message))));
      await peer.untilClosed();
      assert.equal(peer.messages.map(hex), [hex(bytes(NULL_REPLY))]);
    }));
}

test("the handler sees who calls: address, xid, AUTH_SYS claim, and the bytes of the arguments", async () => {
  const seen: unknown[] = [];
  await withPeer(
    async (peer) => {
      const header = bytes(
        `0badcafe 00000000 00000002 20000e40 00000003 00000001 ${AUTH_SYS} 00000000 00000000`,
      );
      await peer.exchange(concat(header, bytes("00000002 61620000")));
      await peer.exchange(ECHO_CALL);
      assert.equal(seen, [
        `127.0.0.1:${peer.socket.localPort}`,
        0x0bad_cafe,
        { flavor: "sys", stamp: 7, machineName: "loc", uid: 1000, gid: 100, gids: [27] },
        "00000002 61620000",
        `127.0.0.1:${peer.socket.localPort}`,
        1,
        { flavor: "none" },
        "00000001 61000000",
      ]);
    },
    (data, context) => {
      seen.push(context.peer, context.xid, context.credential, hex(context.argBytes));
      return data;
    },
  );
});

test("programs and versions are told apart; the same one twice is refused at once", () => {
  assert.throws(
    () => new RpcServer({ services: [echoService(), echoService()] }),
    /ECHO: program 536874560 version 3 is served twice/,
  );
  assert.is(ECHO_VERS, 3);
  assert.equal(hex(words(536_874_560)), "20000e40");
});

test("RFC 5531 §9: a handler refuses a call with a status of its own choice; that is no failure", async () => {
  const refusals: readonly (readonly [RefusedWith, string])[] = [
    [{ authStat: AuthStat.AUTH_TOOWEAK }, "00000001 00000001 00000001 00000005"],
    [{ acceptStat: AcceptStat.PROG_UNAVAIL }, "00000001 00000000 00000000 00000000 00000001"],
    [
      { acceptStat: AcceptStat.PROG_MISMATCH, mismatchInfo: { low: 2, high: 4 } },
      "00000001 00000000 00000000 00000000 00000002 00000002 00000004",
    ],
    [{ acceptStat: AcceptStat.PROC_UNAVAIL }, "00000001 00000000 00000000 00000000 00000003"],
  ];
  for (const isAsync of [false, true]) {
    for (const [refusedWith, expected] of refusals) {
      await withPeer(
        async (peer, failures) => {
          const call = bytes(`0000002a 00000000 00000002 20000e40 00000003 00000001 ${NO_AUTH} 00000000`);
          assert.is(hex(await peer.exchange(call)), hex(bytes(`0000002a ${expected}`)));
          assert.equal(failures, []);
          assert.is(hex(await peer.exchange(bytes(NULL_CALL))), hex(bytes(NULL_REPLY)));
        },
        () => {
          const refusal = new CallRefusal("not for you", refusedWith);
          if (isAsync) return Promise.reject(refusal);
          throw refusal;
        },
      );
    }
  }
});

test.run();
