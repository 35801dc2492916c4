/** Who a caller says it is, in one call and on one connection (RFC 5531 §8.2, appendix A). */
import { hostname } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  authSys,
  type Credential,
  RpcClient,
  RpcServer,
  RpcUdpClient,
  tcpTransport,
} from "../../src/oncrpc/index.ts";
import { XdrError } from "../../src/xdr/index.ts";
import { bytes } from "../support/bytes.ts";
import { ECHO, echoService } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { until } from "../support/until.ts";

const A = bytes("61");
const NONE: Credential = { flavor: "none" };
const ALICE = authSys({ uid: 1000 });
const BOB = authSys({ uid: 2000 });
const TOO_MANY_GROUPS = authSys({ gids: Array.from({ length: 17 }, (_, i) => i) });

interface Stage {
  readonly server: RpcServer;
  readonly callers: Credential[];
}

async function serving(use: (stage: Stage) => Promise<void>): Promise<void> {
  const callers: Credential[] = [];
  const server = new RpcServer({
    services: [
      echoService((data, { credential }) => {
        callers.push(credential);
        return data;
      }),
    ],
  });
  try {
    await use({ server, callers });
  } finally {
    await server.close();
  }
}

test("each call may come from somebody else, over TCP and over UDP", () =>
  serving(async ({ server, callers }) => {
    const clients = [
      new RpcClient(tcpTransport(await server.listen()), { credential: ALICE }),
      new RpcUdpClient(await server.listenUdp(), { credential: ALICE }),
    ];
    for (const client of clients) {
      await client.call(ECHO, A);
      await client.call(ECHO, A, { credential: BOB });
      await client.call(ECHO, A, { credential: NONE });
      await client.call(ECHO, A);
      await client.send(ECHO, A, { credential: BOB });
      await until(() => callers.length === 5, "the call without a reply has arrived");
      assert.equal(callers.splice(0), [ALICE, BOB, NONE, ALICE, BOB]);
      client.close();
    }
  }));

test("a credential beyond the limits fails its call, and nothing is sent", () =>
  serving(async ({ server, callers }) => {
    const client = new RpcClient(tcpTransport(await server.listen()));
    const udp = new RpcUdpClient(await server.listenUdp());
    const credential = TOO_MANY_GROUPS;
    await failureOfClass(XdrError, client.call(ECHO, A, { credential }));
    await failureOfClass(XdrError, client.send(ECHO, A, { credential }));
    await failureOfClass(XdrError, udp.call(ECHO, A, { credential }));
    assert.throws(() => new RpcServer({ services: [], credential }), /gids/);
    await client.call(ECHO, A);
    assert.equal(callers, [NONE]);
    client.close();
    udp.close();
  }));

test("AUTH_SHORT that is given to one caller is used by no other", async () => {
  const seen: Credential[] = [];
  const server = new RpcServer({
    services: [echoService()],
    authenticate: ({ credential }) => {
      seen.push(credential);
      if (credential.flavor !== "sys") return AuthStat.AUTH_OK;
      return { credential, verifier: { flavor: 2, body: Uint8Array.of(credential.uid & 0xff, 0, 0, 0) } };
    },
  });
  const client = new RpcClient(tcpTransport(await server.listen()), { credential: ALICE });
  try {
    await client.call(ECHO, A, { credential: BOB });
    await client.call(ECHO, A);
    await client.call(ECHO, A, { credential: BOB });
    await client.call(ECHO, A);
    const short: Credential = { flavor: "short", body: Uint8Array.of(1000 & 0xff, 0, 0, 0) };
    assert.equal(seen, [BOB, ALICE, BOB, short]);
  } finally {
    client.close();
    await server.close();
  }
});

test("calls on a connection that is served too say who makes them: by server, by connection, by call", () =>
  serving(async ({ server: far, callers }) => {
    const near = new RpcServer({ services: [echoService()], credential: ALICE });
    const address = await far.listen();
    const connect = () => tcpTransport(address).connect(AbortSignal.timeout(5_000));
    try {
      const usual = near.serve(await connect())!;
      const other = near.serve(await connect(), { credential: BOB })!;
      await usual.caller.call(ECHO, A);
      await other.caller.call(ECHO, A);
      await other.caller.call(ECHO, A, { credential: NONE });
      await other.caller.call(ECHO, A);
      await usual.caller.call(ECHO, A);
      assert.equal(callers, [ALICE, BOB, NONE, BOB, ALICE]);
    } finally {
      await near.close();
    }
  }));

test("a server that calls back says who it is", () =>
  serving(async ({ server: client, callers }) => {
    const server = new RpcServer({
      credential: BOB,
      services: [echoService((data, { caller }) => caller!.call(ECHO, data))],
    });
    try {
      const stream = await tcpTransport(await server.listen()).connect(AbortSignal.timeout(5_000));
      await client.serve(stream, { credential: ALICE })!.caller.call(ECHO, A);
      assert.equal(callers, [BOB]);
    } finally {
      await server.close();
    }
  }));

test("authSys names this machine, and the user and groups of this process", () => {
  const { stamp, ...claims } = authSys();
  assert.equal(claims, {
    flavor: "sys",
    machineName: hostname(),
    uid: process.geteuid!(),
    gid: process.getegid!(),
    gids: process.getgroups!().filter((group) => group !== process.getegid!()),
  });
  assert.ok(Math.abs(stamp - Date.now() / 1000) < 60);
  assert.equal(authSys({ uid: 0, gids: [] }).gids, []);
});

test("a call that is sent again after AUTH_SHORT was rejected has its original arguments", async () => {
  const verifier = { flavor: 2, body: new Uint8Array(4) } as const;
  const server = new RpcServer({
    services: [echoService()],
    authenticate: ({ credential }) =>
      credential.flavor === "sys" ? { credential, verifier } : AuthStat.AUTH_REJECTEDCRED,
  });
  const client = new RpcClient(tcpTransport(await server.listen()), { credential: ALICE });
  try {
    await client.call(ECHO, A);
    const buffer = Uint8Array.of(1);
    const reply = client.call(ECHO, buffer);
    buffer.fill(2);
    assert.equal([...(await reply)], [1]);
  } finally {
    client.close();
    await server.close();
  }
});

test.run();
