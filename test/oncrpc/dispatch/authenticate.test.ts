// test-alone
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Authenticate,
  type AuthRequest,
  AuthStat,
  type Credential,
  RpcClient,
  RpcDeniedError,
  RpcServer,
  RpcTimeoutError,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { echoCall, xidOf } from "../../support/echo-messages.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOf, failureOfClass } from "../../support/failure.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { ScriptedServer } from "../../support/scripted-server.ts";
import { turns } from "../../support/until.ts";

const A = bytes("61");
const ALICE: Credential = { flavor: "sys", stamp: 1, machineName: "mars", uid: 1000, gid: 100, gids: [4] };

interface Stage {
  readonly connect: (credential?: Credential) => RpcClient;
  readonly requests: AuthRequest[];
  readonly callers: Credential[];
  readonly errors: unknown[];
}

async function withHook(authenticate: Authenticate, use: (stage: Stage) => Promise<void>): Promise<void> {
  const [requests, callers, errors]: [AuthRequest[], Credential[], unknown[]] = [[], [], []];
  const service = echoService((data, { credential }) => {
    callers.push(credential);
    return data;
  });
  const server = new RpcServer({
    services: [service],
    authenticate: (request) => {
      requests.push(request);
      return authenticate(request);
    },
    onHandlerError: (error) => errors.push(error),
  });
  const address = await server.listen();
  const clients: RpcClient[] = [];
  const connect = (credential: Credential = { flavor: "none" }): RpcClient => {
    const client = new RpcClient(tcpTransport(address), { credential });
    clients.push(client);
    return client;
  };
  try {
    await use({ connect, requests, callers, errors });
  } finally {
    for (const client of clients) client.close();
    await server.close();
  }
}

const deny = async (client: RpcClient): Promise<AuthStat | undefined> =>
  (await failureOfClass(RpcDeniedError, client.call(ECHO, A))).authStat;

test("the hook sees each call: who says so, what is called, and from where", () =>
  withHook(
    () => AuthStat.AUTH_OK,
    async ({ connect, requests, callers }) => {
      await connect(ALICE).call(ECHO, A);
      const { peer, ...request } = requests[0]!;
      const { prog, vers, proc } = ECHO;
      assert.equal(request, { credential: ALICE, prog, vers, proc, transport: "tcp", tls: undefined });
      assert.match(peer, /^127\.0\.0\.1:\d+$/);
      assert.equal(callers, [ALICE]);
    },
  ));

test("RFC 5531 §9: what the hook says is what the denial says", () =>
  withHook(
    ({ proc }) => (proc === 0 ? AuthStat.AUTH_OK : AuthStat.AUTH_TOOWEAK),
    async ({ connect, callers }) => {
      const client = connect();
      assert.is(await deny(client), AuthStat.AUTH_TOOWEAK);
      await client.call(NULL, undefined);
      assert.equal(callers, []);
    },
  ));

test("the hook says who the caller is", () =>
  withHook(
    ({ credential }) => ({
      credential: credential.flavor === "sys" ? { ...credential, uid: 65_534 } : credential,
    }),
    async ({ connect, callers }) => {
      await connect(ALICE).call(ECHO, A);
      assert.equal(callers, [{ ...ALICE, uid: 65_534 }]);
    },
  ));

test("a slow hook does not delay the calls of other connections", () => {
  let release: (stat: AuthStat) => void = () => {};
  const gate = new Promise<AuthStat>((resolve) => {
    release = resolve;
  });
  return withHook(
    ({ proc }) => (proc === 0 ? AuthStat.AUTH_OK : gate),
    async ({ connect, callers }) => {
      const client = connect(ALICE);
      const first = client.call(ECHO, A);
      await connect(ALICE).call(NULL, undefined);
      assert.equal(callers, []);
      release(AuthStat.AUTH_OK);
      assert.equal(await first, A);
    },
  );
});

test("a hook that fails lets nobody in: AUTH_FAILED, and the server is told", () =>
  withHook(
    ({ proc }) => {
      if (proc === 0) return Promise.reject(new Error("later"));
      throw new Error("at once");
    },
    async ({ connect, errors, callers }) => {
      const client = connect();
      assert.is(await deny(client), AuthStat.AUTH_FAILED);
      const error = await failureOfClass(RpcDeniedError, client.call(NULL, undefined));
      assert.is(error.authStat, AuthStat.AUTH_FAILED);
      assert.equal(
        errors.map((each) => (each as Error).message),
        ["at once", "later"],
      );
      assert.equal(callers, []);
    },
  ));

for (const [what, decision] of [
  ["nothing", undefined],
  ["a number that is no auth_stat", 99],
  ["no credential", {}],
  ["a verifier of 401 bytes", { credential: ALICE, verifier: { flavor: 2, body: new Uint8Array(401) } }],
  ["a verifier that is none", { credential: ALICE, verifier: { flavor: 2, body: "text" } }],
] as const)
  for (const when of ["at once", "later"])
    test(`a hook that returns ${what}, ${when}, lets nobody in: AUTH_FAILED, and the server is told`, () =>
      withHook(
        () => (when === "at once" ? decision : Promise.resolve(decision)) as never,
        async ({ connect, errors, callers }) => {
          const client = connect();
          assert.is(await deny(client), AuthStat.AUTH_FAILED);
          assert.is(await deny(client), AuthStat.AUTH_FAILED);
          assert.equal([errors.length, callers], [2, []]);
          assert.match((errors[0] as Error).message, /^authenticate returned/);
        },
      ));

test("a hook that takes its time gets no more calls answered than a client takes", async () => {
  const server = new RpcServer({
    services: [echoService(() => new Uint8Array(1024 * 1024))],
    authenticate: async () => AuthStat.AUTH_OK,
    limits: { unsentLimitBytes: 100_000, callsInFlightLimit: 1000, closeTimeoutMs: 1 },
  });
  const before = process.memoryUsage().arrayBuffers;
  const peer = await RawPeer.connect(await server.listen(), false);
  for (let xid = 0; xid < 300; xid++) peer.send(record(echoCall(xid, A)));
  await turns(200);
  assert.ok(process.memoryUsage().arrayBuffers < before + 100 * 1024 * 1024, "replies pile up");
  peer.destroy();
  await server.close();
});

test("a flavor of one's own is the hook's to judge; without a hook it is AUTH_REJECTEDCRED", async () => {
  const token: Credential = { flavor: "other", number: 390_004, body: bytes("01020304") };
  await withHook(
    ({ credential }) =>
      credential.flavor === "other" && hex(credential.body) === "01020304"
        ? { credential: ALICE }
        : AuthStat.AUTH_BADCRED,
    async ({ connect, callers }) => {
      await connect(token).call(ECHO, A);
      assert.equal(callers, [ALICE]);
      assert.is(await deny(connect({ ...token, body: bytes("09") })), AuthStat.AUTH_BADCRED);
    },
  );
  const server = new RpcServer({ services: [echoService()] });
  const client = new RpcClient(tcpTransport(await server.listen()), { credential: token });
  assert.is(await deny(client), AuthStat.AUTH_REJECTEDCRED);
  client.close();
  await server.close();
});

test("RFC 2203: RPCSEC_GSS is not offered: AUTH_REJECTEDCRED, whatever a hook would say", () =>
  withHook(
    () => AuthStat.AUTH_OK,
    async ({ connect, requests }) => {
      assert.is(
        await deny(connect({ flavor: "other", number: 6, body: words(1, 1, 0, 1) })),
        AuthStat.AUTH_REJECTEDCRED,
      );
      assert.equal(requests, []);
    },
  ));

test("RFC 5531 appendix A: AUTH_SYS beyond its limits is AUTH_BADCRED before the hook is asked", () =>
  withHook(
    () => AuthStat.AUTH_OK,
    async ({ connect, requests }) => {
      const seventeen = words(0, 0, 0, 0, 17, ...Array.from({ length: 17 }, () => 1));
      assert.is(await deny(connect({ flavor: "other", number: 1, body: seventeen })), AuthStat.AUTH_BADCRED);
      assert.equal(requests, []);
    },
  ));

/** A server that hands out short credentials, and forgets them when told. */
function shortening(): { authenticate: Authenticate; forget: () => void } {
  const known = new Map<string, Credential>();
  return {
    forget: () => known.clear(),
    authenticate: ({ credential }) => {
      if (credential.flavor === "short") {
        const full = known.get(hex(credential.body));
        return full === undefined ? AuthStat.AUTH_REJECTEDCRED : { credential: full };
      }
      const body = words(known.size + 1);
      known.set(hex(body), credential);
      return { credential, verifier: { flavor: 2, body } };
    },
  };
}

test("RFC 5531 appendix A: a short credential takes the place of AUTH_SYS; when forgotten, the call is made anew", () => {
  const { authenticate, forget } = shortening();
  return withHook(authenticate, async ({ connect, requests, callers }) => {
    const client = connect(ALICE);
    await client.call(ECHO, A);
    await client.call(ECHO, A);
    forget();
    const calls = await Promise.all([client.call(ECHO, A), client.call(ECHO, A)]);
    assert.equal(calls, [A, A]);
    await client.call(ECHO, A);
    assert.equal(
      requests.map(({ credential }) => credential.flavor),
      ["sys", "short", "short", "short", "sys", "sys", "short"],
    );
    assert.equal(callers, [ALICE, ALICE, ALICE, ALICE, ALICE]);
  });
});

test("calls without replies are made with the whole credential: nobody would hear that the short one is forgotten", () => {
  const { authenticate, forget } = shortening();
  return withHook(authenticate, async ({ connect, requests, callers }) => {
    const client = connect(ALICE);
    await client.call(ECHO, A);
    forget();
    await client.send(ECHO, A);
    await client.call(ECHO, A);
    assert.equal(
      requests.map(({ credential }) => credential.flavor),
      ["sys", "sys", "short"],
    );
    assert.is(callers.length, 3);
  });
});

test("a client that is denied with its whole credential is not sent in circles", () =>
  withHook(
    () => AuthStat.AUTH_REJECTEDCRED,
    async ({ connect, requests }) => {
      assert.is(await deny(connect(ALICE)), AuthStat.AUTH_REJECTEDCRED);
      assert.is(requests.length, 1);
    },
  ));

test("a call that is made anew keeps its deadline and its signal", async () => {
  const script = new ScriptedServer();
  const client = script.client({ credential: ALICE });
  const first = client.call(NULL, undefined);
  const peer = await script.peer(0);
  await peer.receive(1);
  peer.send(record(concat(words(xidOf(peer.messages[0]!), 1, 0, 2, 4, 99, 0))));
  await first;
  const abort = new AbortController();
  const second = client.call(NULL, undefined, { signal: abort.signal });
  await peer.receive(2);
  assert.is(hex(peer.messages[1]!.subarray(24, 36)), "00000002 00000004 00000063");
  peer.send(record(words(xidOf(peer.messages[1]!), 1, 1, 1, 2)));
  await peer.receive(3);
  assert.is(hex(peer.messages[2]!.subarray(24, 28)), "00000001");
  abort.abort(new Error("enough"));
  assert.is(((await failureOf(second)) as { code?: unknown }).code, "CALL_ABORTED");
  client.close();
});

test("when a call that is made anew is not answered either, the error names the time that the caller gave", async () => {
  const script = new ScriptedServer();
  const client = script.client({ credential: ALICE, timeoutMs: 400 });
  const first = client.call(NULL, undefined);
  const peer = await script.peer(0);
  await peer.receive(1);
  peer.send(record(concat(words(xidOf(peer.messages[0]!), 1, 0, 2, 4, 99, 0))));
  await first;
  const second = failureOfClass(RpcTimeoutError, client.call(NULL, undefined));
  await peer.receive(2);
  peer.send(record(words(xidOf(peer.messages[1]!), 1, 1, 1, 2)));
  await peer.receive(3);
  const error = await second;
  assert.equal([error.timeoutMs, error.sent], [400, true]);
  assert.is(error.message, "NULL: no reply from scripted:1 within 400 ms");
  client.close();
});

test("verifiers that are not AUTH_SHORT change nothing, nor do any for a caller without a name", () =>
  withHook(
    ({ credential }) => ({ credential, verifier: { flavor: credential.flavor === "sys" ? 77 : 2, body: A } }),
    async ({ connect, requests }) => {
      for (const client of [connect(ALICE), connect()]) {
        await client.call(ECHO, A);
        await client.call(ECHO, A);
      }
      assert.equal(
        requests.map(({ credential }) => credential.flavor),
        ["sys", "sys", "none", "none"],
      );
    },
  ));

test("RFC 5531 §9: the verifier stands in every accepted reply, also one that did not succeed", async () => {
  const server = new RpcServer({
    services: [echoService()],
    authenticate: ({ credential }) => ({ credential, verifier: { flavor: 77, body: A } }),
  });
  const peer = await RawPeer.connect(await server.listen());
  const call = (proc: number): Uint8Array => words(5, 0, 2, ECHO.prog, ECHO.vers, proc, 0, 0, 0, 0);
  assert.is(
    hex(await peer.exchange(call(0))),
    "00000005 00000001 00000000 0000004d 00000001 61000000 00000000",
  );
  assert.is(
    hex(await peer.exchange(call(9))),
    "00000005 00000001 00000000 0000004d 00000001 61000000 00000003",
  );
  peer.destroy();
  await server.close();
});

test("after an asynchronous decision, a connection's calls again start as soon as the hook returns", async () => {
  const events: string[] = [];
  const service = echoService((data) => {
    events.push("handler");
    return data;
  });
  const authenticate: Authenticate = () => {
    events.push("hook");
    return events.length === 1 ? Promise.resolve(AuthStat.AUTH_OK) : AuthStat.AUTH_OK;
  };
  const server = new RpcServer({ services: [service], authenticate });
  const peer = new MemoryPeer();
  server.serve(peer.far);
  peer.send(record(echoCall(1, A)));
  await peer.receive(1);
  peer.send(concat(record(echoCall(2, A)), record(echoCall(3, A))));
  await peer.receive(3);
  peer.destroy();
  await server.close();
  assert.equal(events, ["hook", "handler", "hook", "handler", "hook", "handler"]);
});

test.run();
