/** Whoever says "never" must not get "at once". */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { timerDelay } from "../../src/base/timer-delay.ts";
import { RpcClient, RpcServer, tcpTransport } from "../../src/oncrpc/index.ts";
import { ECHO, echoService } from "../support/echo-service.ts";

test("infinite time-outs are never over, on either side", async () => {
  const warnings: Error[] = [];
  const note = (warning: Error): void => void warnings.push(warning);
  process.on("warning", note);
  const limits = { closeTimeoutMs: Number.POSITIVE_INFINITY, idleTimeoutMs: Number.POSITIVE_INFINITY };
  let answer = (): void => {};
  let isCalled = (): void => {};
  const called = new Promise<void>((resolve) => {
    isCalled = resolve;
  });
  const handler = (data: Uint8Array): Promise<Uint8Array> =>
    new Promise((resolve) => {
      answer = () => resolve(data);
      isCalled();
    });
  const server = new RpcServer({ services: [echoService(handler)], limits });
  const address = await server.listen();
  const client = new RpcClient(tcpTransport(address), {
    connectTimeoutMs: Number.POSITIVE_INFINITY,
    timeoutMs: Number.POSITIVE_INFINITY,
  });
  const reply = client.call(ECHO, Uint8Array.of(1));
  await called;
  const closing = server.close();
  setTimeout(answer, 20);
  assert.equal([...(await reply)], [1]);
  client.close();
  await closing;
  process.off("warning", note);
  assert.equal(warnings, []);
});

test("a deadline that has passed gives no negative delay, which Node.js would warn of", () => {
  assert.equal([-8.5, 0, 8.5].map(timerDelay), [0, 0, 8.5]);
});

test.run();
