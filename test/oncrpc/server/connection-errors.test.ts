/** An error in a connection, a handshake or a datagram's call ends that one, is reported, and leaves nothing behind. */
import { once } from "node:events";
import { Socket } from "node:net";
import { join } from "node:path";
import { TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  type CallContext,
  CallRefusal,
  GssCaller,
  memoryStreamPair,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  type RpcServerOptions,
  RpcTransportError,
  streamTransport,
  type TlsOutcome,
  type TlsServerOptions,
  tcpTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { PendingResult } from "../../../src/oncrpc/pending-result.ts";
import { bytes, hex } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { echoCall, echoReply } from "../../support/echo-messages.ts";
import { ECHO, type EchoHandler, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeGss } from "../../support/fake-gss.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { PLANTED, plantOnce, rejecting, throwing } from "../../support/planted-error.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { TlsEcho } from "../../support/tls-echo.ts";
import { probeCall } from "../../support/tls-peer.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const GOOD = bytes("61");
const BAD = bytes("62");

/** A server with one client that has nothing to do with the error. */
interface Scene {
  readonly server: RpcServer;
  readonly errors: unknown[];
  /** Another client, over TCP. */
  readonly client: () => RpcClient;
}

/** Plays a scene in which `handler` gets the calls of BAD; then the bystander must be served, and be alone. */
async function play(
  handler: EchoHandler,
  options: Partial<RpcServerOptions>,
  scene: (scene: Scene) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = [];
  const server = new RpcServer({
    services: [echoService((data, context) => (data[0] === BAD[0] ? handler(data, context) : data))],
    onConnectionError: (error) => errors.push(error),
    // A call that is still counted would keep the server from closing.
    limits: { closeTimeoutMs: Number.POSITIVE_INFINITY },
    ...options,
  });
  const transport = tcpTransport(await server.listen());
  const clients: RpcClient[] = [];
  const client = (): RpcClient => clients[clients.push(new RpcClient(transport)) - 1]!;
  try {
    const bystander = client();
    await bystander.call(ECHO, GOOD);
    await scene({ server, errors, client });
    await until(() => errors.length > 0, "the error is reported");
    await until(() => server.stats.connections === 1, "only the bystander is left");
    assert.equal(await bystander.call(ECHO, GOOD), GOOD);
    assert.is(errors.length, 1);
  } finally {
    for (const one of clients) one.close();
    await server.close();
  }
}

async function isLost(call: Promise<unknown>): Promise<void> {
  assert.is((await failureOfClass(RpcTransportError, call)).code, "CONNECTION_LOST");
}

/** No reply can say this. */
const unwritable = (): CallRefusal => new CallRefusal("no", { authStat: 999 as AuthStat });

function observed<Result>(context: CallContext, result: Result): Result {
  context.observe!({ began: () => 0, ended: throwing });
  return result;
}

function pending(result: unknown): Promise<Uint8Array> {
  const made = new PendingResult();
  made.resolve(result);
  return made as unknown as Promise<Uint8Array>;
}

/** Handlers after which answering itself throws. */
const HANDLERS: Readonly<Record<string, EchoHandler>> = {
  "a refusal that cannot be written": () => {
    throw unwritable();
  },
  "such a refusal, promised": () => Promise.reject(unwritable()),
  "an observer of a promise": (_, context) => observed(context, rejecting()),
  "an observer of a pending result": (_, context) => observed(context, pending("no bytes")),
  "a pending result that has a listener": (data) => {
    const result = pending(data);
    void result.then(() => {});
    return result;
  },
};

for (const [name, handler] of Object.entries(HANDLERS)) {
  test(`${name} ends its connection`, () =>
    play(handler, {}, ({ client }) => isLost(client().call(ECHO, BAD))));

  test(`${name} ends its datagram's call, which keeps no place and spoils no other reply`, () =>
    play(handler, {}, async ({ server, errors }) => {
      const caller = await RawDatagrams.open(await server.listenUdp({}, { callsInFlightLimit: 1 }));
      caller.send(echoCall(1, BAD));
      await until(() => errors.length > 0, "the error is reported");
      caller.send(echoCall(2, GOOD));
      await until(() => caller.messages.map(hex).includes(hex(echoReply(2, GOOD))), "the next is answered");
      caller.destroy();
    }));
}

test("an error ends only its own connection on a Unix-domain socket", () =>
  play(HANDLERS["a refusal that cannot be written"]!, {}, async ({ server }) => {
    const path = join(scratchDirectory(), "socket");
    await server.listenUnix(path);
    await isLost(new RpcClient(unixTransport(path)).call(ECHO, BAD));
  }));

test("an error is contained when its call had to wait for capacity or for authentication", async () => {
  const handler = HANDLERS["a refusal that cannot be written"]!;
  const services = [
    echoService((data, context) => (data[0] === BAD[0] ? handler(data, context) : pending(data))),
  ];
  await play(handler, { services, limits: { callsInFlightLimit: 1 } }, async ({ client }) => {
    const rpc = client();
    await Promise.all([rpc.call(ECHO, GOOD).catch(() => {}), isLost(rpc.call(ECHO, BAD))]);
  });
  await play(handler, { authenticate: async () => AuthStat.AUTH_OK }, ({ client }) =>
    isLost(client().call(ECHO, BAD)),
  );
});

test("an observer that throws does not keep the handler's error from the program", () => {
  const failures: unknown[] = [];
  const handler: EchoHandler = (_, context) => observed(context, Promise.reject("damage"));
  return play(handler, { onHandlerError: (error) => failures.push(error) }, async ({ client }) => {
    await isLost(client().call(ECHO, BAD));
    assert.equal(failures, ["damage"]);
  });
});

for (const hook of [throwing, rejecting]) {
  test(`a ${hook.name} onHandlerError: the caller gets SYSTEM_ERR all the same`, () =>
    play(throwing, { onHandlerError: hook }, async ({ client }) => {
      const rpc = client();
      assert.is((await failureOfClass(RpcAcceptedError, rpc.call(ECHO, BAD))).code, "SYSTEM_ERR");
      rpc.close();
    }));

  test(`a ${hook.name} onGone listener: the others are told, and the connection waits for no call`, () => {
    let isTold = false;
    let finish: (result: Uint8Array) => void;
    const handler: EchoHandler = (_, context) => {
      context.onGone(hook);
      context.onGone(() => {
        isTold = true;
      });
      return new Promise((resolve) => {
        finish = resolve;
      });
    };
    return play(handler, {}, async ({ server }) => {
      const peer = await RawPeer.connect(server.address!);
      peer.socket.end(record(echoCall(1, BAD)));
      await peer.untilClosed();
      finish(GOOD);
      assert.ok(isTold);
    });
  });
}

for (const method of ["write", "end", "destroy"] as const)
  test(`a stream whose ${method} throws`, () =>
    play(throwing, {}, async ({ server }) => {
      const peer = new MemoryPeer();
      const connection = server.serve({ ...peer.far, [method]: throwing })!;
      peer.send(record(echoCall(1, GOOD)));
      if (method === "end") peer.end();
      if (method !== "destroy") return;
      await peer.receive(1);
      connection.finish();
    }));

test("an error while a connection is accepted", () =>
  play(throwing, {}, async ({ server }) => {
    plantOnce(Socket.prototype, "setNoDelay");
    await (await RawPeer.connect(server.address!)).untilClosed();
  }));

test("an error while the times of a connection are checked", () =>
  play(throwing, {}, async ({ server }) => {
    Object.assign(server.serve(new MemoryPeer().far)!, { sweep: throwing });
  }));

test("RPCSEC_GSS: a context that cannot be closed, when it is refused or after its last call", async () => {
  const accept = (): FakeGss => Object.assign(new FakeGss(false, { name: "server" }), { close: throwing });
  const secured = (rpc: RpcClient, key?: Uint8Array): GssCaller =>
    new GssCaller(rpc, {
      prog: ECHO.prog,
      vers: ECHO.vers,
      initiate: () => new FakeGss(true, { name: "alice", ...(key && { key }) }),
    });
  // The bystander does not use RPCSEC_GSS.
  const authenticate = () => AuthStat.AUTH_OK;
  await play(throwing, { gss: { accept }, authenticate }, ({ client }) =>
    isLost(secured(client(), new Uint8Array(32)).call(ECHO, GOOD)),
  );

  let answer: ((result: Uint8Array) => void) | undefined;
  const waiting: EchoHandler = () =>
    new Promise((resolve) => {
      answer = resolve;
    });
  await play(waiting, { gss: { accept, contextsLimit: 1 }, authenticate }, async ({ client }) => {
    const lost = isLost(secured(client()).call(ECHO, BAD));
    await until(() => answer !== undefined, "the call waits");
    const evicting = client();
    await secured(evicting).call(ECHO, GOOD);
    evicting.close();
    answer!(BAD);
    await lost;
  });
});

/** The same with TLS. There is one turn for handshakes, and no time passes that could take it back. */
function playTls(
  options: Partial<TlsServerOptions>,
  scene: (echo: TlsEcho) => Promise<unknown>,
): Promise<void> {
  const errors: unknown[] = [];
  return TlsEcho.serve(
    async (echo) => {
      const bystander = echo.client();
      await bystander.call(ECHO, GOOD);
      await withStoppedTime(async () => {
        await scene(echo);
        await until(() => errors.length > 0, "the error is reported");
        await until(() => echo.server.stats.connections === 1, "only the bystander is left");
        for (const client of [bystander, echo.client()]) assert.equal(await client.call(ECHO, GOOD), GOOD);
      });
      assert.equal(errors, [PLANTED]);
    },
    { handshakesLimit: 1, ...options },
    { onConnectionError: (error) => errors.push(error) },
  );
}

const isRefused = (echo: TlsEcho): Promise<unknown> =>
  failureOfClass(RpcTransportError, echo.client().call(ECHO, GOOD));

const OUTCOMES: Readonly<Record<TlsOutcome["outcome"], (echo: TlsEcho) => Promise<unknown>>> = {
  secured: isRefused,
  plaintext: async (echo) => {
    const peer = await RawPeer.connect(echo.address);
    peer.send(record(echoCall(1, GOOD)));
    await peer.untilClosed();
  },
  failed: async (echo) => {
    const peer = await RawPeer.connect(echo.address);
    await peer.exchange(probeCall(1));
    peer.send(bytes("16030100 04deadbe ef"));
    await peer.untilClosed();
  },
};

for (const [outcome, scene] of Object.entries(OUTCOMES))
  for (const hook of [throwing, rejecting])
    testThatNeeds(LACK, `a ${hook.name} onOutcome of "${outcome}"`, () => {
      const planted: (() => unknown)[] = [];
      return playTls({ onOutcome: () => planted.pop()?.() }, (echo) => {
        planted.push(hook);
        return scene(echo);
      });
    });

testThatNeeds(LACK, "a call in plaintext is not carried out when onOutcome throws at it", () => {
  let calls = 0;
  const services = [echoService(() => Uint8Array.of(++calls))];
  const isNotServed = async (echo: TlsEcho): Promise<void> => {
    await OUTCOMES.plaintext(echo);
    assert.is(calls, 0);
  };
  return TlsEcho.serve(
    isNotServed,
    { onOutcome: throwing, require: false },
    { services, onConnectionError: () => {} },
  );
});

testThatNeeds(LACK, "a renewal that throws: the certificate before it serves", () => {
  const planted: (() => undefined)[] = [];
  return playTls({ renewal: () => planted.pop()?.() }, async (echo) => {
    planted.push(throwing);
    const client = echo.client();
    assert.equal(await client.call(ECHO, GOOD), GOOD);
    client.close();
  });
});

testThatNeeds(LACK, "an error at the start of a handshake, or at its end, gives the turn back", async () => {
  for (const method of ["_init", "getCipher"])
    await playTls({}, (echo) => {
      plantOnce(TLSSocket.prototype, method, (socket) => Reflect.get(socket, "_tlsOptions").isServer);
      return isRefused(echo);
    });
});

testThatNeeds(LACK, "an error when a handshake has failed gives the turn back", () =>
  playTls({}, (echo) => {
    plantOnce(TLSSocket.prototype, "destroy", () => new Error().stack!.includes("at failed"));
    return OUTCOMES.failed(echo);
  }),
);

test("without onConnectionError, or if it throws itself, the process warns", async () => {
  for (const options of [{}, { onConnectionError: throwing }]) {
    const server = new RpcServer({ services: [echoService()], ...options });
    const [near, far] = memoryStreamPair({ peer: "mars" });
    server.serve(Object.assign(far, { write: throwing }));
    const warned = once(process, "warning");
    await isLost(new RpcClient(streamTransport(near)).call(ECHO, GOOD));
    const [{ message, detail }] = await warned;
    assert.is(message, "internal error in the connection with mars");
    assert.is(detail, PLANTED.stack);
    await server.close();
  }
});

test.run();
