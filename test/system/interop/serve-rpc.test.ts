// test-limit-ms: 300000
/** A libtirpc client cannot tell a port to `serveRpc` from the one that rpcgen generates. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectRpcbind, RpcClient, tcpTransport } from "../../../src/oncrpc/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { ROOT, type RunningProgram, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { succeed } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { firstSeed } from "../../support/seeds.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import { GO_PEER, PYTHON_PEER, RPC_PEERS } from "../clients/rpc-peers/rpc-peers.ts";
import { TWIN, TWIN_NEXT } from "./gen/twin.ts";

const LACK = enterRpcbindNamespaces([...missingCPackages(), ...MISSING_RPCBIND]);
const SOURCES = join(ROOT, "test/system/interop/c");
const SERVER = "test/system/interop/twin-server.ts";
/** An address that the test gives to its own namespace. A server that listens only on loopback refuses it. */
const OUTER_ADDRESS = "192.0.2.1";
const bundles = await Bundles.build([SERVER]);

const servers: RunningProgram[] = [];

test.after.each(async () => {
  for (const server of servers.splice(0)) {
    server.process.kill("SIGKILL");
    await server.ended;
  }
});

function buildCPrograms(): { server: string; client: string } {
  const directory = scratchDirectory();
  const { xdr, client } = rpcgen(join(SOURCES, "twin.x"), directory);
  execFileSync("rpcgen", ["-s", "udp", "-s", "tcp", "-o", "main.c", "twin.x"], { cwd: directory });
  const [codecs, stubs, main] = compileGenerated([xdr, client, join(directory, "main.c")], directory);
  return {
    server: compileProgram(join(SOURCES, "twin-server.c"), [codecs!, main!], directory),
    client: compileProgram(join(SOURCES, "twin-client.c"), [codecs!, stubs!], directory),
  };
}

async function startPort(ending = "close", wrapper: readonly string[] = []): Promise<RunningProgram> {
  const server = start([...wrapper, process.execPath, bundles.pathOf(SERVER), ending]);
  servers.push(server);
  await eventually("the server prints its port", () => server.stdout().endsWith("\n") || undefined);
  return server;
}

async function registrations(): Promise<string[]> {
  const rpcbind = await connectRpcbind();
  const entries = await rpcbind.dump().finally(() => rpcbind.close());
  return entries.filter(({ prog }) => prog === TWIN).map(({ netid, address }) => `${netid} ${address}`);
}

testThatNeeds(LACK, "the same calls have the same outcomes on the C server and on its port", () =>
  withRpcbindProgram("debian", [], async () => {
    execFileSync("ip", ["address", "add", `${OUTER_ADDRESS}/32`, "dev", "lo"]);
    const programs = buildCPrograms();
    const seed = String(firstSeed(1));
    const outcomes = async (): Promise<string> => {
      const { code, stdout, stderr } = await run([programs.client, OUTER_ADDRESS, seed, scratchDirectory()]);
      assert.is(code, 0, `seed ${seed}: ${stderr}`);
      return stdout;
    };
    servers.push(start([programs.server]));
    await eventually("the C server registers", async () => (await registrations()).length === 2 || undefined);
    const expected = await outcomes();
    // The C server still runs, so the port must take its registration. Its counter would show if it got the calls.
    const port = await startPort();
    assert.fixture(await outcomes(), expected, `seed ${seed}`);
    assert.is(port.stderr(), "");

    // Equal failures would prove little, so only the calls that are meant to fail may do so.
    const failures = new Set(expected.match(/(?<=^(tcp|udp) ).*RPC: .*/gm));
    assert.equal([...failures].sort(), [
      "hold: RPC: Timed out",
      "missing arguments: RPC: Server can't decode arguments",
      "unknown procedure: RPC: Procedure unavailable",
    ]);
  }),
);

testThatNeeds(
  LACK ?? PYTHON_PEER.lack ?? GO_PEER.lack,
  "the ports to Python and Go have those outcomes too",
  () =>
    withRpcbindProgram("debian", [], async () => {
      const programs = buildCPrograms();
      const seed = String(firstSeed(1));
      const outcomes = (): Promise<string> =>
        succeed([programs.client, "127.0.0.2", seed, scratchDirectory()]);
      servers.push(start([programs.server]));
      await eventually(
        "the C server registers",
        async () => (await registrations()).length === 2 || undefined,
      );
      const expected = await outcomes();
      for (const peer of RPC_PEERS)
        await peer.serving(["serve-as-in-c"], async () =>
          assert.fixture(await outcomes(), expected, `${peer.language}, seed ${seed}`),
        );
    }),
);

for (const kind of KINDS)
  testThatNeeds(LACK, `a server removes its registration from ${kind} rpcbind, however it ends`, () =>
    withRpcbindProgram(kind, [], async () => {
      for (const [ending, signal, expected] of [
        ["close", "SIGUSR2", 0],
        ["exit", "SIGUSR2", 3],
        ["throw", "SIGUSR2", 1],
        ["close", "SIGTERM", "SIGTERM"],
      ] as const) {
        const server = await startPort(ending);
        assert.is((await registrations()).length, 2);
        server.process.kill(signal);
        const outcome = await server.ended;
        assert.is(outcome.code ?? outcome.signal, expected, outcome.stderr);
        assert.equal(await registrations(), [], `${ending} on ${signal}`);
      }
    }),
  );

testThatNeeds(LACK, "a server that ends leaves the registration of its successor", () =>
  withRpcbindProgram("debian", [], async () => {
    const replaced = [await startPort("exit"), await startPort("close")];
    await startPort();
    const before = await registrations();
    for (const server of replaced) {
      server.process.kill("SIGUSR2");
      await server.ended;
    }
    assert.equal(await registrations(), before);
  }),
);

testThatNeeds(
  LACK,
  "SIGTERM ends a server that is process 1, and SIGHUP none that runs under nohup",
  async () => {
    const first = await startPort("close", ["unshare", "--pid", "--fork", "--kill-child"]);
    const child = readFileSync(`/proc/${first.pid}/task/${first.pid}/children`, "utf8");
    process.kill(Number(child), "SIGTERM");
    assert.is((await first.ended).code, 143);

    const immune = await startPort("close", ["env", "_=/usr/bin/nohup", "nohup"]);
    immune.process.kill("SIGHUP");
    const client = new RpcClient(tcpTransport({ host: "127.0.0.1", port: Number(immune.stdout()) }));
    for (const count of [1, 2]) assert.is(await client.call(TWIN_NEXT, undefined), count);
    client.close();
    immune.process.kill("SIGUSR2");
    assert.is((await immune.ended).code, 0);
  },
);

testThatNeeds(LACK, "without an rpcbind, a server warns once and serves", async () => {
  const server = await startPort();
  const client = new RpcClient(tcpTransport({ host: "127.0.0.1", port: Number(server.stdout()) }));
  assert.is(await client.call(TWIN_NEXT, undefined).finally(() => client.close()), 1);
  server.process.kill("SIGUSR2");
  const { code, stderr } = await server.ended;
  assert.is(code, 0);
  assert.is(stderr.match(/Warning: /g)?.length, 1, stderr);
  assert.match(stderr, "serving without a registration");
});

test.run();
