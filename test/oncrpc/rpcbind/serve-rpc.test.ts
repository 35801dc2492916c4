/** The options of `serveRpc`. test/system/interop/serve-rpc.test.ts compares its defaults with a C server. */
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
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";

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
  assert.is(await halve({ convertNumbers: undefined }, plain, 7), 3);
  assert.is(await halve({ convertNumbers: false }, plain, 7), "SYSTEM_ERR");
  assert.is(await halve({ xdr: { depthLimit: 5 } }, withExtraBytes, new Uint8Array(8)), 4);
  assert.is(
    await halve({ xdr: { allowTrailingBytes: false } }, withExtraBytes, new Uint8Array(8)),
    "GARBAGE_ARGS",
  );
});

test("a retransmission runs again, unless a duplicate request cache is asked for", async () => {
  for (const [udp, calls] of [
    [{ replyLimitBytes: 100 }, 2],
    [{ duplicateCache: {} }, 1],
  ] as const) {
    const running = await serve({ udp, tcp: false });
    const caller = await RawDatagrams.open(running.udp);
    for (let i = 0; i < 2; i++) await caller.exchange(echoCall(1, new Uint8Array(0)));
    caller.destroy();
    await running.close();
    assert.equal([running.tcp, running.server.stats.udp.calls], [undefined, calls]);
  }
});

test("replaceRegistration: false fails beside a running server, and a closed server leaves no listener", async () => {
  const listeners = () => ["exit", "SIGINT", "SIGTERM", "SIGHUP"].map((name) => process.listenerCount(name));
  const mapper = await RpcbindServer.start({ hosts: ["127.0.0.1"], port: 0 });
  const rpcbind = { port: mapper.port };
  const before = listeners();
  const first = await serve({ rpcbind, udp: false });
  await failureOfClass(RpcBindingError, serve({ rpcbind, replaceRegistration: false }));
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

test.run();
