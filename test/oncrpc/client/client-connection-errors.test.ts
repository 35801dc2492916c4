/** An error in a connection of a client ends that connection, never the process; the next call makes another. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type ByteStream,
  type ClientTransport,
  memoryTransport,
  RecordReader,
  RpcClient,
  type RpcClientOptions,
  type RpcConnection,
  RpcServer,
  RpcTransportError,
} from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { PLANTED, plantOnce, rejecting, throwing } from "../../support/planted-error.ts";
import { TlsEcho } from "../../support/tls-echo.ts";
import { until } from "../../support/until.ts";

const LACK = lackOf(CERTIFICATE_TOOLS_MISSING);
const A = bytes("61");

interface Scene {
  readonly client: RpcClient;
  readonly transport: ClientTransport;
  /** The server's ends, oldest first. */
  readonly served: RpcConnection[];
  readonly errors: unknown[];
}

/** After the scene the client must work as ever. */
async function play(options: RpcClientOptions, scene: (scene: Scene) => Promise<void>): Promise<void> {
  const server = new RpcServer({ services: [echoService()] });
  const served: RpcConnection[] = [];
  const errors: unknown[] = [];
  const transport = memoryTransport((stream) => served.push(server.serve(stream)!));
  const client = new RpcClient(transport, { ...options, onConnectionError: (error) => errors.push(error) });
  try {
    await scene({ client, transport, served, errors });
    assert.is(client.callsInFlight, 0);
    assert.equal(await client.call(ECHO, A), A);
  } finally {
    client.close();
    await server.close();
  }
}

async function codeOf(client: RpcClient): Promise<string> {
  return (await failureOfClass(RpcTransportError, client.call(ECHO, A))).code;
}

async function isLostAndReported({ client, served, errors }: Scene): Promise<void> {
  assert.is(await codeOf(client), "CONNECTION_LOST");
  assert.equal(errors, [PLANTED]);
  await until(() => !served[0]!.isOpen, "the connection is closed");
}

function firstTime(hook: () => unknown): () => unknown {
  const planted = [hook];
  return () => planted.pop()?.();
}

/** The next stream that the transport makes has a method that throws. */
function spoilNext(transport: ClientTransport, method: keyof ByteStream): void {
  const { connect } = transport;
  transport.connect = async (signal) => {
    transport.connect = connect;
    return Object.assign(await connect(signal), { [method]: throwing });
  };
}

for (const hook of [throwing, rejecting]) {
  test(`a ${hook.name} onConnect`, () => play({ onConnect: firstTime(hook) }, isLostAndReported));

  test(`a ${hook.name} onDisconnect`, () =>
    play({ onDisconnect: hook }, async ({ client, served, errors }) => {
      await client.connect();
      served[0]!.finish();
      await until(() => errors.length > 0, "the error is reported");
      assert.equal(errors, [PLANTED]);
    }));
}

test("a stream whose write throws", () =>
  play({}, (scene) => {
    spoilNext(scene.transport, "write");
    return isLostAndReported(scene);
  }));

test("an error while replies are read", () =>
  play({}, (scene) => {
    // The server's readers are of a subclass.
    plantOnce(RecordReader.prototype, "push", (reader) => reader.constructor === RecordReader);
    return isLostAndReported(scene);
  }));

test("a stream that cannot be started, and a transport that throws after the back-off, fail the call", () =>
  play({}, async ({ client, transport }) => {
    spoilNext(transport, "start");
    assert.is(await codeOf(client), "CONNECT_FAILED");
    plantOnce(transport, "connect");
    assert.is(await codeOf(client), "CONNECT_FAILED");
  }));

testThatNeeds(LACK, "an error while the server's certificate is checked fails the call, as its cause", () =>
  TlsEcho.serve(async (echo) => {
    const client = echo.client();
    plantOnce(X509Certificate.prototype, "checkIP");
    const { code, cause, sent } = await failureOfClass(RpcTransportError, client.call(ECHO, A));
    assert.equal([code, cause, sent], ["CONNECT_FAILED", PLANTED, false]);
    assert.equal(await client.call(ECHO, A), A);
  }),
);

testThatNeeds(LACK, "an onOutcome that throws fails the call; of one that rejects the process warns", () =>
  TlsEcho.serve(async (echo) => {
    assert.is(await codeOf(echo.client({ onOutcome: throwing })), "CONNECT_FAILED");
    const warned = once(process, "warning");
    assert.equal(await echo.client({ onOutcome: rejecting }).call(ECHO, A), A);
    assert.is((await warned)[0].detail, PLANTED.stack);
  }),
);

test.run();
