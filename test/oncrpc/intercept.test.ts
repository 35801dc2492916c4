import { SpanKind, type SpanOptions, type Tracer } from "@opentelemetry/api";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tracing } from "../../examples/tracing.ts";
import {
  type Interceptor,
  interceptCaller,
  interceptService,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  tcpTransport,
} from "../../src/oncrpc/index.ts";
import { ECHO, echoService } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";

/** The server fails every first call of two. */
async function flaky(
  onClient: Interceptor,
  onServer: Interceptor,
  use: (echo: (byte: number) => Promise<number>) => Promise<void>,
) {
  let calls = 0;
  const service = echoService((data) => {
    if (++calls % 2 === 1) throw new Error("not now");
    return data;
  });
  const server = new RpcServer({ services: [interceptService(service, onServer)], onHandlerError() {} });
  const rpc = new RpcClient(tcpTransport(await server.listen()));
  const caller = interceptCaller(rpc, onClient);
  await use(
    async (byte) => (await caller.call(ECHO, Uint8Array.of(byte), { timeoutMs: 60_000 }))[0]!,
  ).finally(() => {
    rpc.close();
    return server.close();
  });
}

test("an interceptor may repeat a call, change its arguments, or answer by itself", () =>
  flaky(
    (call, next) => {
      assert.is(call.options?.timeoutMs, 60_000);
      return next(call).catch(() => next({ ...call, args: Uint8Array.of(2) }));
    },
    async (call, next) =>
      (call.args as Uint8Array)[0] === 9 ? Uint8Array.of(call.context!.transport.length) : next(call),
    async (echo) => assert.equal([await echo(1), await echo(9)], [2, "tcp".length]),
  ));

test("the example makes a span on each side, with the outcome", async () => {
  const ended: unknown[] = [];
  const tracer = {
    startActiveSpan(name: string, { kind }: SpanOptions, run: (span: object) => unknown) {
      let error: string | undefined;
      const setAttribute = (_: string, value: string) => {
        error = value;
      };
      return run({ setAttribute, setStatus() {}, end: () => ended.push([name, kind, error]) });
    },
  } as Tracer;
  await flaky(tracing(tracer), tracing(tracer), async (echo) => {
    await failureOfClass(RpcAcceptedError, echo(1));
    await echo(1);
  });
  assert.equal(ended, [
    ["ECHO", SpanKind.SERVER, "_OTHER"],
    ["ECHO", SpanKind.CLIENT, "SYSTEM_ERR"],
    ["ECHO", SpanKind.SERVER, undefined],
    ["ECHO", SpanKind.CLIENT, undefined],
  ]);
});

test.run();
