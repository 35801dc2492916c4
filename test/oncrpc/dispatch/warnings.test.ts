/** The dispatcher's warnings about a program's handlers. */
// test-alone
import { test } from "uvu";
import * as assert from "uvu/assert";
import { memoryTransport, RpcClient, RpcServer, type RpcService } from "../../../src/oncrpc/index.ts";
import { BLOCKED_WARNING_MS } from "../../../src/oncrpc/policy.ts";
import { oneService } from "../../rpcgen/golden/dialect.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { record } from "../../support/raw-peer.ts";
import { turns } from "../../support/until.ts";

async function warningsOf(wantedCode: string, work: () => Promise<void>): Promise<string[]> {
  const messages: string[] = [];
  const collect = ({ code, message }: Error & { code?: string }): void => {
    if (code === wantedCode) messages.push(message);
  };
  process.on("warning", collect);
  try {
    await work();
    await turns(1);
  } finally {
    process.off("warning", collect);
  }
  return messages;
}

function handlerWarnings(handlers: object): Promise<string[]> {
  return warningsOf("SUNDIAL_HANDLER", () => new RpcServer({ services: [oneService(handlers)] }).close());
}

test("a misspelled handler causes a warning that names it and the missing handlers", async () => {
  assert.equal(await handlerWarnings({ add() {} }), []);
  const [warning = "", ...others] = await handlerWarnings({ addd() {}, truth() {}, count: 1 });
  assert.match(
    warning,
    /has no procedure for the handler addd, and no handler for .*ADD \(add\).*; rename the handler/,
  );
  assert.not.match(warning, "truth");
  assert.equal(others, []);
});

test("the optional handler of procedure 0 causes no warning", async () => {
  const procedures = new Map<number, unknown>([
    [0, { procedure: { ...NULL, name: "YPPROC_NULL" }, handler() {} }],
    [1, { procedure: ECHO, method: "echo", handler() {} }],
  ]);
  const services = [{ ...echoService(), handlers: { null() {} }, procedures } as RpcService];
  assert.equal(await warningsOf("SUNDIAL_HANDLER", () => new RpcServer({ services }).close()), []);
});

test("a class's method causes that warning only if it resembles a missing procedure", async () => {
  class Handlers {
    Add(): void {}
    helper(): void {}
  }
  const [warning = ""] = await handlerWarnings(new Handlers());
  assert.match(warning, "for the handler Add, and no handler");
});

test("a synchronous handler that blocks all other calls is named in one warning", async () => {
  let nowMs = 0;
  const service = echoService((data) => {
    nowMs += BLOCKED_WARNING_MS;
    return data;
  });
  const server = new RpcServer({ services: [service], oneCallAtATime: true });
  const client = new RpcClient(
    memoryTransport((stream) => server.serve(stream)),
    { timeoutMs: 10 * BLOCKED_WARNING_MS },
  );
  const { now } = performance;
  performance.now = () => nowMs;
  try {
    const warnings = await warningsOf("SUNDIAL_BLOCKED", async () => {
      await client.call(NULL, undefined);
      await client.call(ECHO, Uint8Array.of(1));
      await client.call(ECHO, Uint8Array.of(2));
    });
    assert.is(warnings.length, 1);
    assert.match(warnings[0]!, /^a call of ECHO has blocked all other calls .* oneCallAtATime: false$/);
  } finally {
    performance.now = now;
    client.close();
    await server.close();
  }
});

test("a slow asynchronous handler causes that warning only if another call waits", async () => {
  const realTimeout = setTimeout;
  // Timers of equal length fire in order, so the warning's shortened timer fires before the handler's timer.
  const shortened = (run: () => void, ms: number) => realTimeout(run, ms === BLOCKED_WARNING_MS ? 1 : ms);
  const service = echoService(async (data) => {
    await turns(1);
    await new Promise((resolve) => realTimeout(resolve, 1));
    return data;
  });
  const server = new RpcServer({ services: [service], oneCallAtATime: true });
  const peer = new MemoryPeer();
  server.serve(peer.far);
  const warningsFor = (...xids: number[]): Promise<string[]> =>
    warningsOf("SUNDIAL_BLOCKED", async () => {
      peer.send(Buffer.concat(xids.map((xid) => record(echoCall(xid, Uint8Array.of(1))))));
      await peer.receive(xids.at(-1)!);
    });
  globalThis.setTimeout = shortened as typeof setTimeout;
  try {
    assert.equal(await warningsFor(1), []);
    assert.is((await warningsFor(2, 3)).length, 1);
  } finally {
    globalThis.setTimeout = realTimeout;
    peer.destroy();
    await server.close();
  }
});

test.run();
