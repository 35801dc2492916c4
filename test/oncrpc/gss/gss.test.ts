/** RPCSEC_GSS (RFC 2203), with a mechanism of the test's own; with Kerberos see test/system/interop/kerberos.test.ts. */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CallTime } from "../../../src/oncrpc/gss/call-time.ts";
import type { CallWindow } from "../../../src/oncrpc/gss/call-window.ts";
import { GssSession } from "../../../src/oncrpc/gss/gss-session.ts";
import { SequenceWindow } from "../../../src/oncrpc/gss/sequence-window.ts";
import {
  AuthStat,
  type ByteStream,
  type CallContext,
  GssCaller,
  type GssCallerOptions,
  GssError,
  type GssProtection,
  memoryStreamPair,
  RpcAcceptedError,
  RpcCancelledError,
  RpcClient,
  type RpcClientOptions,
  RpcDeniedError,
  RpcProtocolError,
  RpcServer,
  type RpcServerOptions,
  RpcTransportError,
  streamTransport,
} from "../../../src/oncrpc/index.ts";
import { uint32Codec } from "../../../src/xdr/index.ts";
import { bytes } from "../../support/bytes.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeGss, type FakeGssOptions } from "../../support/fake-gss.ts";
import { turns, until } from "../../support/until.ts";

const SECRET = new TextEncoder().encode("attack at dawn");
const PROTECTIONS: readonly GssProtection[] = ["none", "integrity", "privacy"];
const { prog, vers } = ECHO;

interface Stage {
  readonly caller: GssCaller;
  readonly rpc: RpcClient;
  readonly contexts: CallContext[];
  /** What went over the wire; the test may change a chunk, or send one again. */
  readonly wire: Wire;
  readonly make: (options?: Partial<GssCallerOptions>) => GssCaller;
  /** Those that the server has made. */
  readonly served: FakeGss[];
}

class Wire {
  readonly sent: Uint8Array[] = [];
  readonly received: Uint8Array[] = [];
  onSend: (chunk: Uint8Array) => readonly Uint8Array[] = (chunk) => [chunk];
  onReceive: (chunk: Uint8Array) => Uint8Array = (chunk) => chunk;

  around(stream: ByteStream): ByteStream {
    return {
      kind: stream.kind,
      peer: stream.peer,
      start: (receiver) =>
        stream.start({
          onData: (chunk) => {
            this.received.push(chunk.slice());
            receiver.onData(this.onReceive(chunk.slice()));
          },
          onDrain: () => receiver.onDrain(),
          onEnd: () => receiver.onEnd(),
          onClose: (error) => receiver.onClose(error),
        }),
      write: (chunk) => {
        this.sent.push(chunk.slice());
        return this.onSend(chunk.slice())
          .map((each) => stream.write(each))
          .at(-1)!;
      },
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      end: () => stream.end(),
      destroy: () => stream.destroy(),
    };
  }
}

interface StageServerOptions extends Omit<Partial<RpcServerOptions>, "gss"> {
  readonly gss?: Partial<RpcServerOptions["gss"]>;
}

async function secured(
  use: (stage: Stage) => Promise<void>,
  options: Partial<GssCallerOptions> = {},
  { gss, ...serverOptions }: StageServerOptions = {},
  clientOptions: RpcClientOptions = {},
): Promise<void> {
  const contexts: CallContext[] = [];
  const served: FakeGss[] = [];
  const accept = (): FakeGss => {
    const context = new FakeGss(false, { name: "server@TEST" });
    served.push(context);
    return context;
  };
  const server = new RpcServer({
    services: [
      echoService((data, context) => {
        contexts.push(context);
        return data;
      }),
    ],
    gss: { accept, ...gss },
    ...serverOptions,
  });
  const wire = new Wire();
  const [near, far] = memoryStreamPair();
  server.serve(far);
  const rpc = new RpcClient(streamTransport(wire.around(near)), { timeoutMs: 20_000, ...clientOptions });
  const make = (others: Partial<GssCallerOptions> = {}): GssCaller =>
    new GssCaller(rpc, { prog, vers, initiate: () => initiator(), ...options, ...others });
  try {
    await use({ caller: make(), rpc, contexts, wire, make, served });
  } finally {
    await rpc.close().finally(() => server.close());
  }
}

const initiator = (options: Partial<FakeGssOptions> = {}): FakeGss =>
  new FakeGss(true, { name: "alice@TEST", ...options });

const includes = (chunks: readonly Uint8Array[], text: Uint8Array): boolean =>
  Buffer.concat(chunks).includes(Buffer.from(text));

for (const protection of PROTECTIONS) {
  test(`RFC 2203 §5.3.2: a call with ${protection}: both sides know who the other is`, () =>
    secured(
      async ({ caller, contexts, wire }) => {
        assert.equal(await caller.call(ECHO, SECRET), SECRET);
        assert.is(await caller.peer(), "server@TEST");
        assert.equal(contexts[0]!.gss, { principal: "alice@TEST", protection });
        assert.equal([...contexts[0]!.argBytes.subarray(4, 4 + SECRET.length)], [...SECRET]);
        const isOpen = protection !== "privacy";
        assert.equal([includes(wire.sent, SECRET), includes(wire.received, SECRET)], [isOpen, isOpen]);
      },
      { protection },
    ));

  test(`${protection}: many calls at a time, and failures, get their own answers`, () =>
    secured(
      async ({ caller }) => {
        const many = Array.from({ length: 3000 }, (_, i) => caller.call(ECHO, Uint8Array.of(i & 255)));
        assert.equal(
          (await Promise.all(many)).map(([byte]) => byte),
          many.map((_, i) => i & 255),
        );
        const missing = caller.call({ ...ECHO, proc: 99 }, SECRET);
        assert.is((await failureOfClass(RpcAcceptedError, missing)).code, "PROC_UNAVAIL");
        await caller.call(NULL, undefined);
        await caller.close();
      },
      { protection },
    ));
}

test("RFC 2203 §5.2.3: a mechanism may take several rounds", () =>
  secured(
    async ({ caller }) => {
      assert.equal(await caller.call(ECHO, SECRET), SECRET);
    },
    { initiate: () => initiator({ rounds: 2 }) },
  ));

test("RFC 2203 §5.3.3.1: a call that is sent again is not carried out again, nor answered", () =>
  secured(async ({ caller, contexts, wire }) => {
    await caller.call(ECHO, SECRET);
    const before = wire.received.length;
    wire.onSend = (chunk) => [chunk, chunk];
    await caller.call(ECHO, SECRET);
    wire.onSend = (chunk) => [chunk];
    await caller.call(ECHO, SECRET);
    assert.is(contexts.length, 3);
    assert.is(wire.received.length - before, 2);
  }));

/** Changes the last byte that is `from` in a chunk, or its last bytes where none is. */
function spoil(chunk: Uint8Array, at: number): Uint8Array {
  chunk[at < 0 ? chunk.length + at : at]! ^= 1;
  return chunk;
}

test("RFC 2203 §5.3.3.3: who changes the header of a call is told CREDPROBLEM, and nothing is carried out", () =>
  secured(async ({ caller, contexts, wire }) => {
    await caller.call(ECHO, SECRET);
    // The lowest byte of the version, behind the record's header.
    wire.onSend = (chunk) => [spoil(chunk, 4 + 19)];
    const error = await failureOfClass(RpcDeniedError, caller.call(ECHO, SECRET));
    assert.is(error.authStat, AuthStat.RPCSEC_GSS_CREDPROBLEM);
    assert.is(contexts.length, 1);
  }));

for (const protection of ["integrity", "privacy"] as const)
  test(`${protection}: arguments that were changed on the way are garbage, and changed results no reply`, () =>
    secured(
      async ({ caller, contexts, wire }) => {
        await caller.call(ECHO, SECRET);
        wire.onSend = (chunk) => [spoil(chunk, -20)];
        const garbage = await failureOfClass(RpcAcceptedError, caller.call(ECHO, SECRET));
        assert.is(garbage.code, "GARBAGE_ARGS");
        assert.is(contexts.length, 1);
        wire.onSend = (chunk) => [chunk];
        wire.onReceive = (chunk) => spoil(chunk, -20);
        const forged = await failureOfClass(RpcProtocolError, caller.call(ECHO, SECRET));
        assert.is(forged.code, "BAD_REPLY");
        assert.match(forged.message, /failed authentication/);
      },
      { protection },
    ));

test("a reply without the server's verifier is none", () =>
  secured(
    async ({ caller, wire }) => {
      await caller.call(ECHO, SECRET);
      // Its first byte, behind record, xid, mtype, reply_stat, flavor and length.
      wire.onReceive = (chunk) => spoil(chunk, 4 + 20);
      const error = await failureOfClass(RpcProtocolError, caller.call(ECHO, SECRET));
      assert.match(error.message, /its verifier: the checksum is wrong/);
    },
    { protection: "none" },
  ));

test("a client that the server does not accept is told why, and may try again", () => {
  let key: Uint8Array | undefined = randomBytes(32);
  return secured(
    async ({ caller, contexts }) => {
      const error = await failureOfClass(GssError, caller.call(ECHO, SECRET));
      assert.equal([error.major, error.minor], [9 << 16, 7]);
      assert.equal(contexts, []);
      key = undefined;
      assert.equal(await caller.call(ECHO, SECRET), SECRET);
    },
    { initiate: () => initiator(key === undefined ? {} : { key }) },
  );
});

test("a caller can be closed while the server turns it away", () =>
  secured(
    async ({ caller }) => {
      const [call, closed] = [failureOfClass(GssError, caller.call(ECHO, SECRET)), caller.close()];
      await Promise.all([call, closed]);
    },
    { initiate: () => initiator({ key: randomBytes(32) }) },
  ));

test("a context that the server has forgotten is made anew, and what it took is freed", () => {
  const made: FakeGss[] = [];
  const initiate = (): FakeGss => {
    made.push(initiator());
    return made.at(-1)!;
  };
  return secured(
    async ({ caller, make, served }) => {
      const other = make();
      for (const each of [caller, other, caller, other]) assert.equal(await each.call(ECHO, SECRET), SECRET);
      assert.is(made.length, 4);
      assert.equal(
        served.map(({ isClosed }) => isClosed),
        [true, true, true, false],
      );
      await Promise.all([caller.close(), other.close()]);
      await until(() => [...made, ...served].every(({ isClosed }) => isClosed), "all contexts are closed");
    },
    { initiate },
    { gss: { contextsLimit: 1 } },
  );
});

test("the hook judges who has proven to be somebody, and may turn others away", () =>
  secured(
    async ({ caller, rpc, contexts }) => {
      await caller.call(ECHO, SECRET);
      assert.equal(contexts[0]!.credential, { flavor: "none" });
      const error = await failureOfClass(RpcDeniedError, rpc.call(ECHO, bytes("61")));
      assert.is(error.authStat, AuthStat.AUTH_TOOWEAK);
    },
    {},
    {
      authenticate: ({ gss }) =>
        gss?.principal === "alice@TEST" ? { credential: { flavor: "none" } } : AuthStat.AUTH_TOOWEAK,
    },
  ));

test("a call without a reply is protected, too", () =>
  secured(async ({ caller, contexts }) => {
    await caller.send(ECHO, SECRET);
    await until(() => contexts.length === 1, "it has arrived");
    await turns(2);
    assert.is(contexts[0]!.gss?.principal, "alice@TEST");
  }));

test("RFC 2203 §5.3.3.3: a context whose mechanism fails is one that the client replaces, and the server lives on", () =>
  secured(async ({ caller, contexts, served }) => {
    await caller.call(ECHO, SECRET);
    served[0]!.getMic = () => {
      throw new GssError("the context has expired", 12 << 16);
    };
    assert.equal(await caller.call(ECHO, SECRET), SECRET);
    assert.is(served.length, 2);
    assert.is(contexts.length, 2);
  }));

test("a context that cannot be signed with is not established", () => {
  const accept = (): FakeGss => {
    const context = new FakeGss(false, { name: "server@TEST" });
    context.getMic = () => {
      throw new GssError("no more", 12 << 16, 3);
    };
    return context;
  };
  return secured(
    async ({ caller }) => {
      const error = await failureOfClass(GssError, caller.call(ECHO, SECRET));
      assert.equal([error.major, error.minor], [12 << 16, 3]);
    },
    {},
    { gss: { accept } },
  );
});

test("a server that cannot begin a context denies the call", () => {
  const accept = (): FakeGss => {
    throw new Error("there is no keytab");
  };
  return secured(
    async ({ caller }) => {
      const error = await failureOfClass(RpcDeniedError, caller.call(ECHO, SECRET));
      assert.is(error.authStat, AuthStat.AUTH_REJECTEDCRED);
    },
    {},
    { gss: { accept } },
  );
});

test("a server takes no calls in a context whose proof has expired; the client proves anew who it is", () =>
  secured(async ({ caller, contexts, served }) => {
    await caller.call(ECHO, SECRET);
    served[0]!.expiresAtMs = Date.now() + 3_600_000;
    await caller.call(ECHO, SECRET);
    assert.is(served.length, 1);
    served[0]!.expiresAtMs = Date.now();
    assert.equal(await caller.call(ECHO, SECRET), SECRET);
    assert.is(served.length, 2);
    assert.is(contexts.length, 3);
  }));

test("calls under way get their answers when their caller is closed", () => {
  let answer = (): void => {};
  const service = echoService((data) => new Promise((resolve) => (answer = () => resolve(data))));
  return secured(
    async ({ caller, rpc }) => {
      await caller.peer();
      const call = caller.call(ECHO, SECRET);
      await until(() => rpc.callsInFlight === 1, "it is under way");
      await caller.close();
      await rpc.call(NULL, undefined);
      answer();
      assert.equal(await call, SECRET);
    },
    {},
    { services: [service] },
  );
});

test("a call that waits for its turn can be taken back", () => {
  let answer = (): void => {};
  const ready = new Promise<void>((resolve) => {
    answer = resolve;
  });
  let arrived = 0;
  const service = echoService(async (data) => {
    arrived += 1;
    await ready;
    return data;
  });
  return secured(
    async ({ caller }) => {
      // As many as the window of the server has.
      const many = Array.from({ length: 1024 }, () => caller.call(ECHO, SECRET));
      const controller = new AbortController();
      const waiting = caller.call(ECHO, SECRET, { signal: controller.signal });
      await until(() => arrived > 0, "calls have arrived");
      controller.abort();
      assert.is((await failureOfClass(RpcCancelledError, waiting)).sent, false);
      answer();
      await Promise.all(many);
      assert.equal(await caller.call(ECHO, SECRET), SECRET);
    },
    {},
    { services: [service] },
  );
});

test("the options of the client for foreign servers hold for protected results, too", () =>
  secured(
    async ({ caller }) => {
      assert.is(await caller.call({ ...ECHO, result: uint32Codec }, SECRET), SECRET.length);
    },
    {},
    {},
    { xdr: { allowTrailingBytes: true } },
  ));

test("RFC 2203 §5.3.3.1: the window takes each number once, in any order, and none that is far behind", () => {
  const window = new SequenceWindow(4);
  const taken = [1, 3, 2, 3, 7, 3, 4, 4, 6, 5, 100, 97, 96, 101].filter((number) => window.take(number));
  assert.equal(taken, [1, 3, 2, 7, 4, 6, 5, 100, 97, 101]);
});

test("a batch in a context that the server has dropped fails, and the next batch gets a new context", () =>
  secured(
    async ({ caller, make, contexts }) => {
      await caller.call(NULL, undefined);
      await make().call(NULL, undefined);
      await caller.send(ECHO, SECRET);
      assert.is((await failureOfClass(RpcTransportError, caller.call(NULL, undefined))).code, "BATCH_FAILED");
      await caller.send(ECHO, SECRET);
      await caller.call(NULL, undefined);
      assert.is(contexts.length, 1);
    },
    {},
    { gss: { contextsLimit: 1 } },
  ));

test("a caller that only sends replaces each dropped context, and its closing call still reports the loss", () =>
  secured(
    async ({ caller, make, contexts }) => {
      await caller.peer();
      for (const delivered of [1, 2]) {
        await make().peer();
        await caller.send(ECHO, SECRET);
        await turns();
        await caller.send(ECHO, SECRET);
        await until(() => contexts.length === delivered, "the call in the new context has arrived");
      }
      assert.is((await failureOfClass(RpcTransportError, caller.call(NULL, undefined))).code, "BATCH_FAILED");
    },
    {},
    { gss: { contextsLimit: 1 } },
  ));

test("an expired context is replaced before a one-way call uses it", () =>
  secured(async ({ make, served, contexts }) => {
    const own = [initiator(), initiator()];
    const caller = make({ initiate: () => own[served.length]! });
    await caller.peer();
    for (const context of [own[0]!, served[0]!]) context.expiresAtMs = 0;
    await caller.send(ECHO, SECRET);
    await caller.call(NULL, undefined);
    assert.is(contexts.length, 1);
  }));

const MAXSEQ = 0x8000_0000;

/** Establishes a context whose next call has this sequence number, without making all the calls before it. */
async function sessionAt(rpc: RpcClient, seqNum: number): Promise<GssSession> {
  const session = await GssSession.establish(rpc, { prog, vers }, initiator(), "integrity");
  const window: CallWindow = Reflect.get(session, "window");
  window.last = seqNum - 1;
  return session;
}

test("RFC 2203 §5.3.3.1: the last sequence number below MAXSEQ is served, and the client then needs a new context", () =>
  secured(async ({ rpc }) => {
    const session = await sessionAt(rpc, MAXSEQ - 1);
    assert.is(session.isFresh, true);
    const call = session.call(ECHO, SECRET, new CallTime(ECHO.name));
    assert.is(session.isFresh, false);
    assert.equal(await call, SECRET);
    assert.is(session.isFresh, false);
  }));

test("RFC 2203 §5.3.3.3: a sequence number of MAXSEQ or more is denied with RPCSEC_GSS_CTXPROBLEM", () =>
  secured(async ({ rpc, contexts }) => {
    for (const seqNum of [MAXSEQ, MAXSEQ + 1, 0xffff_ffff]) {
      const session = await sessionAt(rpc, seqNum);
      const error = await failureOfClass(RpcDeniedError, session.call(ECHO, SECRET, new CallTime(ECHO.name)));
      assert.is(error.authStat, AuthStat.RPCSEC_GSS_CTXPROBLEM);
    }
    assert.equal(contexts, []);
  }));

test("RFC 2203 §5.2.3.1: the server signs only the last reply of a context's creation", () => {
  let signatures = 0;
  class CountingGss extends FakeGss {
    override getMic(message: Uint8Array): Uint8Array {
      signatures += 1;
      return super.getMic(message);
    }
  }
  return secured(
    async ({ caller }) => {
      await caller.peer();
      assert.is(signatures, 1);
    },
    { initiate: () => initiator({ rounds: 2 }) },
    { gss: { accept: () => new CountingGss(false, { name: "server@TEST" }) } },
  );
});

test("an evicted context stays open for a running call, and is closed after it", () => {
  let answer: (() => void) | undefined;
  const service = echoService((data) => new Promise((resolve) => (answer = () => resolve(data))));
  return secured(
    async ({ caller, make, served }) => {
      const call = caller.call(ECHO, SECRET);
      await until(() => answer !== undefined, "the handler runs");
      await make().peer();
      assert.is(served[0]!.isClosed, false);
      answer!();
      assert.equal(await call, SECRET);
      assert.is(served[0]!.isClosed, true);
    },
    {},
    { services: [service], gss: { contextsLimit: 1 } },
  );
});

test.run();
