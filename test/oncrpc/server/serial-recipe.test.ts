/** Runs the recipe "Running one call at a time" from docs/toolkit/calling-and-serving.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AcceptStat,
  CallRefusal,
  interceptService,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  type RpcService,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { ROOT } from "../../support/child-programs.ts";
import { ECHO, echoService, NULL } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";

const PAGE = readFileSync(join(ROOT, "docs/toolkit/calling-and-serving.md"), "utf8");
const RECIPE = /### Running one call at a time.*?```ts\n(.*?)```/s.exec(PAGE)![1]!;
const A = bytes("61");

/** Applies the recipe to a service. `stop` sets the recipe's flag. */
function serialised(handlers: RpcService): { service: RpcService; stop(): void } {
  const code = `${RECIPE.replace(": Promise<unknown>", "")} ({ service, stop() { isStopping = true; } })`;
  const calcV1Service = (): RpcService => handlers;
  return runInNewContext(code, {
    AcceptStat,
    CallRefusal,
    Promise,
    calcV1Service,
    handlers,
    interceptService,
  });
}

test("a stopping server finishes the current call, and refuses the queued calls", async () => {
  let started = 0;
  let finish!: (result: Uint8Array) => void;
  const result = new Promise<Uint8Array>((resolve) => {
    finish = resolve;
  });
  const { service, stop } = serialised(
    echoService(() => {
      started += 1;
      return result;
    }),
  );
  const server = new RpcServer({ services: [service] });
  const client = new RpcClient(tcpTransport(await server.listen()));
  const current = client.call(ECHO, A);
  const queued = failureOfClass(RpcAcceptedError, client.call(ECHO, A));
  // The reply to a ping proves that the server has received the two calls before it.
  await client.call(NULL, undefined);
  stop();
  const closing = server.close();
  finish(A);
  const [reply, refusal] = await Promise.all([current, queued]).finally(() => client.close());
  await closing;
  assert.equal(reply, A);
  assert.is(refusal.code, "SYSTEM_ERR");
  assert.is(started, 1);
});

test.run();
