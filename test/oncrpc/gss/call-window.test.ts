import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CallWindow } from "../../../src/oncrpc/gss/call-window.ts";
import {
  GssCaller,
  RpcCancelledError,
  RpcClient,
  RpcServer,
  RpcTimeoutError,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { FakeGss } from "../../support/fake-gss.ts";
import { ScriptedServer } from "../../support/scripted-server.ts";

const DATA = Uint8Array.of(1);
const OPTIONS = { prog: ECHO.prog, vers: ECHO.vers, initiate: () => new FakeGss(true, { name: "ann" }) };

test("RFC 2203 §5.3.3.1: no call begins that would push an open one out of the window", () => {
  const window = new CallWindow(3);
  const begun: number[] = [];
  const giveUp = Array.from({ length: 8 }, () => window.take((seqNum) => begun.push(seqNum)));
  window.end(2);
  window.end(3);
  assert.equal(begun, [1, 2, 3]);
  giveUp[3]!();
  window.end(1);
  assert.equal(begun, [1, 2, 3, 4, 5, 6]);
  for (const seqNum of [4, 5, 6]) window.end(seqNum);
  assert.is(begun.length, 7);
});

test("the time-out and the signal of a call hold while it waits for the context", async () => {
  const rpc = new ScriptedServer().client({ timeoutMs: Number.POSITIVE_INFINITY });
  const caller = new GssCaller(rpc, OPTIONS);
  const late = await failureOfClass(RpcTimeoutError, caller.call(ECHO, DATA, { timeoutMs: 10 }));
  const leaving = new AbortController();
  const waiting = caller.call(ECHO, DATA, { signal: leaving.signal });
  leaving.abort();
  const cancelled = await failureOfClass(RpcCancelledError, waiting);
  assert.equal([late.sent, late.timeoutMs, cancelled.sent], [false, 10, false]);
  rpc.close();
});

test("the timeout and the signal of a call apply while it waits for the window", async () => {
  const held = new AbortController();
  const aborted = once(held.signal, "abort");
  const server = new RpcServer({
    services: [echoService(async (data) => aborted.then(() => data))],
    gss: { accept: () => new FakeGss(false, { name: "server" }) },
  });
  const rpc = new RpcClient(tcpTransport(await server.listen()));
  const caller = new GssCaller(rpc, OPTIONS);
  await caller.peer();
  const hold = () => failureOfClass(RpcCancelledError, caller.call(ECHO, DATA, { signal: held.signal }));
  const open = Array.from({ length: 1024 }, hold);
  assert.is((await failureOfClass(RpcTimeoutError, caller.call(ECHO, DATA, { timeoutMs: 10 }))).sent, false);
  held.abort();
  await Promise.all(open);
  rpc.close();
  await server.close();
});

test.run();
