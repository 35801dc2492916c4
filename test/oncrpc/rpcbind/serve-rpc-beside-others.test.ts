// test-alone
/** `serveRpc` beside other servers of its process, and its warnings about handlers. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RPCBPROC_GETADDR_4, RPCBPROC_GETVERSADDR } from "../../../src/oncrpc/gen/rpcbind.ts";
import {
  RpcbindClient,
  RpcClient,
  RpcServer,
  type RpcService,
  RpcUdpClient,
  type ServeRpcOptions,
  serveRpc,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { BLOCKED_WARNING_MS } from "../../../src/oncrpc/policy.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { withRpcbind } from "../../support/rpcbind-server.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { until } from "../../support/until.ts";

const NOTHING = new Uint8Array(0);
let warnings: string[] = [];

test.before.each(() => {
  warnings = [];
  mock.method(process, "emitWarning", (message: string) => warnings.push(message));
});
test.after.each(() => mock.restoreAll());

function serve(options: Partial<ServeRpcOptions>) {
  return serveRpc({ services: [echoService()], host: "127.0.0.1", rpcbind: false, ...options });
}

function echoing(handler: () => Uint8Array | Promise<Uint8Array>): RpcService {
  return {
    ...echoService(),
    procedures: new Map([[ECHO.proc, { procedure: ECHO, method: "echo", handler }]]),
  };
}

test("servers of one process keep each other's transports, even if they start together, and a predecessor's go", () =>
  withRpcbind({}, async ({ port, socketPath, overUnix }) => {
    const mapper = new RpcbindClient(overUnix());
    const listed = async () =>
      (await mapper.dump())
        .filter(({ prog }) => prog === ECHO.prog)
        .map(({ netid }) => netid)
        .sort();
    const leaveEntry = () =>
      mapper.set({ prog: ECHO.prog, vers: ECHO.vers, netid: "tcp6", address: "::1.35.41" });
    assert.ok(await leaveEntry());
    const [tcp, udp] = await Promise.all([
      serve({ rpcbind: { socketPath }, udp: false, replaceRegistration: true }),
      serve({ rpcbind: { port, socketPath }, tcp: false, replaceRegistration: true }),
    ]);
    assert.equal(await listed(), ["tcp", "udp"]);

    assert.ok(await leaveEntry());
    const successor = await serve({ rpcbind: { socketPath }, udp: false, replaceRegistration: true });
    await tcp.close();
    assert.equal(await listed(), ["tcp", "udp"]);
    await successor.close();
    assert.equal(await listed(), ["udp"]);
    await udp.close();
  }));

test("a lookup over UDP names the address that it calls", async () => {
  const rows = [RPCBPROC_GETADDR_4, RPCBPROC_GETVERSADDR].map(
    (procedure) => [procedure.proc, { procedure, handler: ({ rAddr }: { rAddr: string }) => rAddr }] as const,
  );
  const { prog, vers } = RPCBPROC_GETADDR_4;
  const server = new RpcServer({ services: [{ name: "MIRROR", prog, vers, procedures: new Map(rows) }] });
  const at = await server.listenUdp();
  const rpc = new RpcUdpClient(at);
  const program = { prog: 1, vers: 1, netid: "udp" };
  const sent = [
    await new RpcbindClient(rpc).getAddr(program),
    await new RpcbindClient(rpc).getVersAddr(program),
  ];
  rpc.close();
  await server.close();
  assert.equal(sent, Array(2).fill(`127.0.0.1.${at.port >> 8}.${at.port & 0xff}`));
});

test("a handler without a procedure causes a warning only while a procedure lacks its handler", async () => {
  const warningsFor = async (handlers: object) => {
    await (await serve({ services: [{ ...echoing(() => NOTHING), handlers }] })).close();
    return warnings.splice(0);
  };
  const [warning, ...others] = await warningsFor({ oldEcho() {} });
  assert.match(warning!, /no procedure for the handler oldEcho, and no handler for \w+ \(echo\)/);
  assert.equal(others, []);
  assert.equal(await warningsFor({ echo() {}, helper() {} }), []);
  assert.equal(await warningsFor({ count: 1 }), []);
  class Helpers {
    helper() {}
  }
  class Renamed extends Helpers {
    [ECHO.name.toLowerCase().slice(1)]() {}
  }
  assert.equal(await warningsFor(new Helpers()), []);
  assert.is((await warningsFor(new Renamed())).length, 1);
});

test("a handler that keeps other calls waiting is named once, and a slow handler without waiters is not", () =>
  withStoppedTime(async (pass) => {
    const pending: ((result: Uint8Array) => void)[] = [];
    const running = await serve({
      services: [echoing(() => new Promise((resolve) => pending.push(resolve)))],
    });
    const rpc = new RpcClient(tcpTransport(running.tcp!), { timeoutMs: 100 * BLOCKED_WARNING_MS });
    const alone = rpc.call(ECHO, NOTHING);
    await until(() => pending.length === 1, "the handler runs");
    pass(2 * BLOCKED_WARNING_MS);
    assert.equal(warnings, []);

    const waiting = [rpc.call(ECHO, NOTHING), rpc.call(ECHO, NOTHING)];
    await until(() => {
      pass(BLOCKED_WARNING_MS / 1000);
      return warnings.length > 0;
    }, "the server warns");
    for (const call of [alone, ...waiting]) {
      await until(() => pending.length === 1, "the handler runs");
      pass(BLOCKED_WARNING_MS);
      pending.pop()!(NOTHING);
      await call;
    }
    rpc.close();
    await running.close();
    assert.is(warnings.length, 1);
    assert.match(warnings[0]!, `a call of ${ECHO.name} has blocked all other calls`);
  }));

test("a handler that has blocked the thread is named when it returns", () =>
  withStoppedTime(async (pass) => {
    const block = () => {
      pass(BLOCKED_WARNING_MS);
      return NOTHING;
    };
    const running = await serve({ services: [echoing(block)] });
    const rpc = new RpcClient(tcpTransport(running.tcp!));
    await rpc.call(ECHO, NOTHING);
    rpc.close();
    await running.close();
    assert.match(warnings.join(), `a call of ${ECHO.name} has blocked`);
  }));

test.run();
