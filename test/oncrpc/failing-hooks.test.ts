/** A failure of the application's hook is reported, and does not end the process. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  memoryTransport,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  RpcTransportError,
} from "../../src/oncrpc/index.ts";
import { voidCodec } from "../../src/xdr/index.ts";
import { ECHO, echoService, NULL } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { until } from "../support/until.ts";
import { warningsOf } from "../support/with-mocks.ts";

const FAULT = new Error("the hook failed");
const rejecting = (): never => Promise.reject(FAULT) as never;
const throwing = (): never => {
  throw FAULT;
};

const connectTo = (server: RpcServer): RpcClient =>
  new RpcClient(memoryTransport((stream) => server.serve(stream)));

for (const ended of [rejecting, throwing])
  for (const oneCallAtATime of [false, true])
    test(`a ${ended.name} observer of a failed call closes its connection, and the server goes on (oneCallAtATime: ${oneCallAtATime})`, async () => {
      const errors: unknown[] = [];
      const service = echoService((_data, context) => {
        context.observe!({ began: () => 0, ended });
        throw new Error("the handler failed");
      });
      const onConnectionError = (error: unknown): void => void errors.push(error);
      const server = new RpcServer({
        services: [service],
        oneCallAtATime,
        onConnectionError,
        onHandlerError: () => {},
      });
      const [first, second] = [connectTo(server), connectTo(server)];
      await Promise.allSettled([first.call(ECHO, Uint8Array.of(1))]);
      await until(() => !first.connected, "the connection is closed");
      await second.call(NULL, undefined);
      assert.equal(errors, [FAULT]);
      for (const client of [first, second]) client.close();
      await server.close();
    });

test("an exception of onDroppedCall is a warning, and the caller still gets its reply", async () => {
  const server = new RpcServer({ services: [echoService()], onDroppedCall: throwing });
  const client = connectTo(server);
  const warnings = await warningsOf(async () => {
    const error = await failureOfClass(
      RpcAcceptedError,
      client.call({ ...ECHO, args: voidCodec }, undefined),
    );
    assert.is(error.code, "GARBAGE_ARGS");
  });
  assert.match(warnings.join(), FAULT.message);
  client.close();
  await server.close();
});

test("a rejection of memoryTransport's accept is a warning, and closes the connection", async () => {
  const client = new RpcClient(memoryTransport(rejecting));
  const warnings = await warningsOf(async () => {
    await failureOfClass(RpcTransportError, client.call(NULL, undefined));
  });
  assert.match(warnings.join(), FAULT.message);
  client.close();
});

test.run();
