// test-limit-ms: 240000
/** kv_server --rpcbind: rpcinfo of Debian sees the server while it runs, with rpcbind of Debian and with ours. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_PROGRAM, KV_V1, KvV1Client } from "../../../src/kv/gen/kv.ts";
import { boundTransport, RpcClient, tcpTransport } from "../../../src/oncrpc/index.ts";
import { eventually } from "../../support/eventually.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withServers } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  type RpcbindKind,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";

const LACK = enterRpcbindNamespaces(MISSING_RPCBIND);

const EXIT_NOT_REGISTERED = 8;
const PROG = String(KV_PROGRAM);
/** Without --peers, so each is a cluster of its own. */
const ALONE = { flags: ["--rpcbind"] };

async function withKvServer(
  kind: RpcbindKind,
  run: (server: RealServer, other: RealServer) => Promise<void>,
): Promise<void> {
  await withRpcbindProgram(kind, [], () =>
    withServers({ size: 2 }, async (cluster) => {
      const [first, second] = cluster.servers.map((server) => cluster.variant(server, ALONE));
      first!.start();
      await first!.line(/registered with rpcbind as program 536890198 version 1$/);
      await run(first!, second!);
    }),
  );
}

const said = async (...args: readonly string[]): Promise<string> => (await rpcinfo("debian", args)).stdout;

for (const kind of KINDS) {
  testThatNeeds(
    LACK,
    `${kind} rpcbind: rpcinfo sees a kv_server that registered, and not one that was stopped`,
    () =>
      withKvServer(kind, async (server) => {
        const { port } = server;
        const address = `127.0.0.1.${port >> 8}.${port & 255}`;
        const ready = `program ${PROG} version ${KV_V1} ready and waiting\n`;
        assert.match(await said("-p"), new RegExp(`^ ${PROG} {4}1 {3}tcp +${port}$`, "m"));
        assert.match(await said("-p", "127.0.0.1"), new RegExp(`^ ${PROG} {4}1 {3}tcp +${port}$`, "m"));
        assert.match(await said("-s"), new RegExp(`^ ${PROG} {2}1 +tcp +- +superuser$`, "m"));
        assert.match(await said(), new RegExp(`^ ${PROG} {4}1 {4}tcp +${address} +- +superuser$`, "m"));
        assert.match(await said("-l", "127.0.0.1", PROG, "1"), /inet\/tcp\/cots_ord/);
        assert.match(await said("-m"), /^RPCBIND \(version 4\) statistics$/m);
        assert.is(await said("-T", "tcp", "127.0.0.1", PROG), ready);
        assert.is(await said("-t", "127.0.0.1", PROG, "1"), ready);
        const rpc = new RpcClient(boundTransport({ host: "localhost", prog: KV_PROGRAM, vers: KV_V1 }));
        assert.is((await new KvV1Client(rpc).status()).header.server, 1);
        rpc.close();

        const { code, stderr } = await server.kill("SIGTERM");
        assert.is(code, 0);
        assert.match(stderr, /^server 1: stopping on SIGTERM\nserver 1: unregistered\n/m);
        assert.not.match(await said("-p"), new RegExp(PROG));
      }),
  );

  testThatNeeds(
    LACK,
    `${kind} rpcbind: a kv_server that was killed comes back elsewhere, and is registered there`,
    () =>
      withKvServer(kind, async (first, second) => {
        await first.kill("SIGKILL");
        assert.match(await said("-p"), new RegExp(`^ ${PROG} {4}1 {3}tcp +${first.port}$`, "m"));
        second.start();
        await second.line(/registered with rpcbind/);
        const ports = await said("-p");
        assert.match(ports, new RegExp(`^ ${PROG} {4}1 {3}tcp +${second.port}$`, "m"));
        assert.is(ports.split("\n").filter((line) => line.includes(PROG)).length, 1);
      }),
  );

  testThatNeeds(LACK, `${kind} rpcbind: a second kv_server does not take the place of one that answers`, () =>
    withKvServer(kind, async (first, second) => {
      second.start();
      const { code, stderr } = await second.ended();
      assert.is(code, EXIT_NOT_REGISTERED);
      const address = `127.0.0.1.${first.port >> 8}.${first.port & 255}`;
      assert.match(
        stderr,
        new RegExp(`server 2: cannot register program ${PROG} version 1 .*${address}.*--rpcbind.*\n$`),
      );
      assert.match(await said("-p"), new RegExp(`^ ${PROG} {4}1 {3}tcp +${first.port}$`, "m"));
    }),
  );
}

testThatNeeds(
  LACK,
  "without an rpcbind a kv_server that was told to register does not start, and says why",
  () =>
    withServers({ size: 1 }, async (cluster) => {
      const server = cluster.variant(cluster.servers[0]!, ALONE);
      server.start();
      const { code, stderr } = await server.ended();
      assert.is(code, EXIT_NOT_REGISTERED);
      assert.match(
        stderr,
        /^server 1: no rpcbind on this machine: \/run\/rpcbind\.sock: no such file or directory \(ENOENT\); localhost:111: connection refused \(ECONNREFUSED\); start rpcbind, or omit --rpcbind\n/m,
      );
      // It left nothing behind that would be in the way.
      const again = cluster.variant(cluster.servers[0]!, { flags: [] });
      again.start();
      await eventually("it serves", () => again.status());
    }),
);

testThatNeeds(LACK, "an rpcbind that has gone is no reason not to stop", () =>
  withServers({ size: 1 }, async (cluster) => {
    const server = cluster.variant(cluster.servers[0]!, ALONE);
    await withRpcbindProgram("ours", [], async () => {
      server.start();
      await server.line(/registered with rpcbind/);
    });
    const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port: server.port }));
    await new KvV1Client(rpc).null();
    rpc.close();
    const { code, stderr } = await server.kill("SIGTERM");
    assert.is(code, 0, stderr);
    assert.match(stderr, /^server 1: cannot unregister from rpcbind: no rpcbind on this machine: /m);
    assert.match(stderr, /^server 1: stopped$/m);
  }),
);

test.run();
