/** GssCaller sends calls later than they are made. Their arguments and their order must not change. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  authSys,
  GssCaller,
  memoryStreamPair,
  RpcClient,
  RpcServer,
  streamTransport,
} from "../../../src/oncrpc/index.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeGss } from "../../support/fake-gss.ts";
import { ScriptedServer } from "../../support/scripted-server.ts";

interface Fixture {
  readonly caller: GssCaller;
  readonly received: readonly number[];
  readonly expire: () => void;
}

/** Like libtirpc's server, this server accepts a new context only after the previous context was destroyed. */
async function withCaller(use: (fixture: Fixture) => Promise<void>): Promise<void> {
  const received: number[] = [];
  let accepted: FakeGss | undefined;
  let initiated: FakeGss;
  const accept = (): FakeGss => {
    if (accepted?.isClosed === false) throw new Error("the connection already has a context");
    accepted = new FakeGss(false, { name: "server" });
    return accepted;
  };
  const initiate = (): FakeGss => {
    initiated = new FakeGss(true, { name: "alice" });
    return initiated;
  };
  const expire = (): void => {
    initiated.expiresAtMs = 0;
  };
  const service = echoService((data) => {
    received.push(...data);
    return data;
  });
  const server = new RpcServer({ services: [service], gss: { accept } });
  const [near, far] = memoryStreamPair();
  server.serve(far);
  const rpc = new RpcClient(streamTransport(near));
  try {
    await use({
      caller: new GssCaller(rpc, { prog: ECHO.prog, vers: ECHO.vers, initiate }),
      received,
      expire,
    });
  } finally {
    rpc.close();
    await server.close();
  }
}

for (const state of ["missing", "established", "expired"])
  for (const method of ["call", "send"] as const)
    test(`${method} delivers a reused buffer before close, when the context is ${state}`, () =>
      withCaller(async ({ caller, received, expire }) => {
        if (state !== "missing") await caller.peer();
        if (state === "expired") expire();
        const buffer = new Uint8Array(1);
        const calls = [1, 2, 3].map((byte) =>
          method === "call" ? caller.call(ECHO, buffer.fill(byte)) : caller.send(ECHO, buffer.fill(byte)),
        );
        await Promise.all([...calls, caller.close()]);
        assert.equal(received, [1, 2, 3]);
      }));

test("a call during close gets a new context", () =>
  withCaller(async ({ caller, received }) => {
    await caller.peer();
    await Promise.all([caller.close(), caller.call(ECHO, Uint8Array.of(1))]);
    assert.equal(received, [1]);
  }));

test("a call with another user's credential is rejected before it is sent", () =>
  withCaller(async ({ caller, received }) => {
    const own = authSys();
    const options = { credential: authSys({ uid: own.uid + 1 }) };
    await failureOfClass(TypeError, caller.call(ECHO, Uint8Array.of(1), options));
    await failureOfClass(TypeError, caller.send(ECHO, Uint8Array.of(2), options));
    await caller.call(ECHO, Uint8Array.of(3), { credential: own });
    assert.equal(received, [3]);
  }));

test("close succeeds while an attempt to establish the context fails", async () => {
  const rpc = new ScriptedServer().client();
  const initiate = (): never => {
    throw new Error("no ticket");
  };
  const caller = new GssCaller(rpc, { prog: ECHO.prog, vers: ECHO.vers, initiate });
  const [error] = await Promise.all([failureOfClass(Error, caller.peer()), caller.close()]);
  assert.match(error.message, "no ticket");
  rpc.close();
});

test.run();
