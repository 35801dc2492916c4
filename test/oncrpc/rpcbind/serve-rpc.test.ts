/** The options of `serveRpc`. test/system/interop/serve-rpc.test.ts compares its defaults with a C server. */
import { getEventListeners } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  connectRpcbind,
  type Procedure,
  RpcAcceptedError,
  RpcBindingError,
  RpcClient,
  type RunningRpcServer,
  type ServeRpcOptions,
  serveRpc,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../../src/rpcbind/index.ts";
import { int32Codec } from "../../../src/xdr/index.ts";
import { echoCall, RANDOM_XID } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { until } from "../../support/until.ts";

const HALVE: Procedure<number, number> = { ...ECHO, args: int32Codec, result: int32Codec };
const HALVING = {
  ...echoService(),
  procedures: new Map([[HALVE.proc, { procedure: HALVE, handler: (value: number) => value / 2 }]]),
};

function serve(options: Partial<ServeRpcOptions>): Promise<RunningRpcServer> {
  const quiet = { onHandlerError() {}, onDroppedCall() {} };
  return serveRpc({ services: [HALVING], host: "127.0.0.1", rpcbind: false, ...quiet, ...options });
}

async function halve(options: Partial<ServeRpcOptions>, procedure: Procedure<never, number>, args: unknown) {
  const running = await serve(options);
  const client = new RpcClient(tcpTransport(running.tcp!));
  try {
    return await client.call(procedure, args as never);
  } catch (error) {
    return error instanceof RpcAcceptedError ? error.code : error;
  } finally {
    client.close();
    await running.close();
  }
}

test("an option overrides its default, and leaves the others", async () => {
  const plain = HALVE as Procedure<never, number>;
  const withExtraBytes = { ...HALVE, args: ECHO.args } as Procedure<never, number>;
  assert.is(await halve({}, plain, 8), 4);
  assert.is(await halve({}, plain, 7), "SYSTEM_ERR");
  assert.is(await halve({ xdr: { depthLimit: 5 } }, withExtraBytes, new Uint8Array(8)), "GARBAGE_ARGS");
  assert.is(await halve({ xdr: { allowTrailingBytes: true } }, withExtraBytes, new Uint8Array(8)), 4);
});

test("a retransmission runs again only if the duplicate request cache is turned off", async () => {
  for (const [udp, calls] of [
    [{ replyLimitBytes: 100 }, 1],
    [{ duplicateCache: false }, 2],
  ] as const) {
    const running = await serve({ udp, tcp: false });
    const caller = await RawDatagrams.open(running.udp);
    for (let i = 0; i < 2; i++) await caller.exchange(echoCall(RANDOM_XID, new Uint8Array(0)));
    caller.destroy();
    await running.close();
    assert.equal([running.tcp, running.server.stats.udp.calls], [undefined, calls]);
  }
});

test("a server fails beside a running server, and a closed server leaves no listener", async () => {
  const listeners = () => ["exit", "SIGINT", "SIGTERM", "SIGHUP"].map((name) => process.listenerCount(name));
  const mapper = await RpcbindServer.start({ hosts: ["127.0.0.1"], port: 0 });
  const rpcbind = { port: mapper.port };
  const before = listeners();
  const first = await serve({ rpcbind, udp: false });
  await failureOfClass(RpcBindingError, serve({ rpcbind }));
  const client = await connectRpcbind(rpcbind);
  const ours = async () =>
    (await client.dump()).filter(({ prog }) => prog === ECHO.prog).map(({ netid }) => netid);
  assert.equal(await ours(), ["tcp"]);
  await first.close();
  assert.equal(await ours(), []);
  assert.equal(listeners(), before);
  client.close();
  await mapper.stop();
});

test("the signal closes a server and removes its registration, and stops a server that is starting", async () => {
  const mapper = await RpcbindServer.start({ hosts: ["127.0.0.1"], port: 0 });
  const rpcbind = { port: mapper.port };
  const client = await connectRpcbind(rpcbind);
  const isRegistered = async () => (await client.dump()).some(({ prog }) => prog === ECHO.prog);

  const stopper = new AbortController();
  const running = await serve({ rpcbind, signal: stopper.signal });
  assert.ok(await isRegistered());
  stopper.abort();
  await until(() => running.server.address === undefined, "the server closes");
  assert.not.ok(await isRegistered());

  const early = new AbortController();
  const starting = serve({ rpcbind, signal: early.signal });
  early.abort(new RangeError("stop"));
  await failureOfClass(RangeError, starting);
  await failureOfClass(RangeError, serve({ rpcbind, signal: early.signal }));
  assert.not.ok(await isRegistered());

  const { signal } = new AbortController();
  await (await serve({ signal })).close();
  assert.equal(getEventListeners(signal, "abort"), []);
  await client.close();
  await mapper.stop();
});

test.run();
