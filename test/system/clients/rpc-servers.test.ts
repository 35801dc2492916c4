// test-limit-ms: 400000
// test-budget-s: 25
/** The servers of Python and Go: their replies, their limits and their stop. They run without an rpcbind. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { datagramWay } from "../../faults/fuzz/datagram-lane.ts";
import { fuzzCase } from "../../faults/fuzz/fuzz-case.ts";
import type { Way } from "../../faults/fuzz/lane.ts";
import { streamWay } from "../../faults/fuzz/stream-lane.ts";
import { Tally } from "../../faults/fuzz/tally.ts";
import { Wire } from "../../faults/fuzz/wire.ts";
import { EXCHANGES, NOT_CALLS, NULL_CALL, NULL_REPLY } from "../../oncrpc/server/reply-cases.ts";
import { bytes, concat, hex, words } from "../../support/bytes.ts";
import { ROOT } from "../../support/child-programs.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { eventually } from "../../support/eventually.ts";
import {
  lackOfPython,
  lackOfPythonTools,
  PYTHON,
  PYTHON_CLIENT,
  pythonCommand,
  succeed,
} from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { enterRpcbindNamespaces } from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { drawn, SEED } from "../../support/seeds.ts";
import { GO_PEER, PYTHON_PEER, RPC_PEERS, type RpcPeer, type RunningPeer } from "./rpc-peers/rpc-peers.ts";

// In namespaces, the servers cannot register with the machine's rpcbind.
const LACK = enterRpcbindNamespaces([]);
const [WHOAMI, REFUSE, ZEROS, HOLD, MISSING] = [1, 2, 3, 4, 5];
const MIB = 1 << 20;
const SUCCESS = words(7, 1, 0, 0, 0, 0);
const SYSTEM_ERR = words(7, 1, 0, 0, 0, 5);

const opened: { destroy(): void }[] = [];

test.after.each(() => {
  for (const socket of opened.splice(0)) socket.destroy();
});

async function connect({ tcp }: RunningPeer, readAtOnce?: boolean): Promise<RawPeer> {
  const peer = await RawPeer.connect(tcp, readAtOnce);
  opened.push(peer);
  return peer;
}

async function bothTransports(server: RunningPeer): Promise<[RawPeer, RawDatagrams]> {
  const datagrams = await RawDatagrams.open(server.udp);
  opened.push(datagrams);
  return [await connect(server), datagrams];
}

function probeCall(
  proc: number,
  args: Uint8Array = words(),
  credential: Uint8Array = words(0, 0),
): Uint8Array {
  return concat(words(7, 0, 2, 0x2000_0e50, 1, proc), credential, words(0, 0), args);
}

async function ping(peer: RawPeer | RawDatagrams): Promise<void> {
  assert.is(hex(await peer.exchange(bytes(NULL_CALL))), hex(bytes(NULL_REPLY)));
}

function logs({ program }: RunningPeer, pattern: RegExp): Promise<unknown> {
  return eventually(`the server logs ${pattern}`, () => pattern.test(program.stderr()) || undefined);
}

/** Starts a call that runs until the returned function is called. */
async function hold(server: RunningPeer, peer: RawPeer | RawDatagrams): Promise<() => void> {
  const path = Buffer.from(join(scratchDirectory(), "released"));
  const call = probeCall(HOLD, concat(words(path.length), path, new Uint8Array(-path.length & 3)));
  peer.send(peer instanceof RawPeer ? record(call) : call);
  await eventually("the handler runs", () => server.program.stdout().includes("holding") || undefined);
  return () => writeFileSync(path, "");
}

async function fuzz(way: Way, count: number): Promise<void> {
  const tally = new Tally(way.name);
  let begun = 0;
  const play = async (): Promise<void> => {
    const lane = way.newLane(60_000);
    while (begun < count && !tally.hasEnough) {
      const one = fuzzCase(SEED, begun++);
      tally.add(one, await lane.play(one));
    }
    lane.close();
  };
  await Promise.all(Array.from({ length: 8 }, play));
  assert.ok(tally.problems.length === 0, tally.problems.join("\n"));
  assert.is(tally.answers.size, 10, "each kind of answer occurs");
}

function testServer(
  peer: RpcPeer,
  title: string,
  options: string,
  body: (server: RunningPeer) => Promise<void>,
  wrapper?: readonly string[],
): void {
  testThatNeeds(LACK ?? peer.lack, `${peer.language}: ${title}`, () =>
    peer.serving(["serve", ...options.split(" ")], body, wrapper),
  );
}

for (const peer of RPC_PEERS) {
  testServer(
    peer,
    "RFC 5531 §9: malformed calls get the replies of RpcServer",
    "strict=1",
    async (server) => {
      for (const client of await bothTransports(server))
        for (const { title, sent, expected } of EXCHANGES)
          assert.is(hex(await client.exchange(bytes(sent))), hex(bytes(expected)), title);
      for (const [what, message] of NOT_CALLS) {
        const client = await connect(server);
        client.send(concat(record(bytes(NULL_CALL)), record(bytes(message))));
        await client.untilClosed();
        assert.equal(client.messages.map(hex), [hex(bytes(NULL_REPLY))], what);
      }
      const log = server.program.stderr();
      assert.is(log.match(/serving without a registration/g)?.length, 1, log);
      assert.is(log.match(/cannot decode the arguments/g)?.length, 1, log);
    },
  );

  testServer(peer, "mutated calls get the RFC's reply or a closed connection", "strict=1", async (server) => {
    const rules = { allowAnyBool: true };
    await fuzz(
      streamWay("tcp", () => Wire.open(server.tcp), rules),
      drawn(1500),
    );
    await fuzz(datagramWay(server.udp, rules), drawn(500));
  });

  testServer(peer, "a handler sees the caller, and chooses the reply's status", "host=::", async (server) => {
    const [stream, datagrams] = await bothTransports(server);
    const textOf = (reply: Uint8Array): string =>
      Buffer.from(reply.subarray(28)).toString().replaceAll("\0", "");
    const sys = bytes("00000001 0000001c 00000007 00000003 6c6f6300 000003e8 00000064 00000001 0000001b");
    assert.is(
      textOf(await stream.exchange(probeCall(WHOAMI, words(), sys))),
      `tcp 127.0.0.1 ${stream.socket.localPort} 7 loc 1000 100 [27]`,
    );
    assert.is(
      textOf(await datagrams.exchange(probeCall(WHOAMI))),
      `udp 127.0.0.1 ${datagrams.address.port} 7 none`,
    );
    // The last two ways are the error of another call, and an index that is out of range.
    const statuses = [
      [1, 1, 5],
      [1, 1, 4],
      [0, 0, 0, 1],
      [0, 0, 0, 2, 2, 4],
      [0, 0, 0, 4],
      [0, 0, 0, 5],
      [0, 0, 0, 5],
    ];
    for (const [way, status] of statuses.entries())
      assert.is(hex(await stream.exchange(probeCall(REFUSE, words(way)))), hex(words(7, 1, ...status)));
    assert.is(hex(await stream.exchange(probeCall(MISSING))), hex(words(7, 1, 0, 0, 0, 3)));
    await logs(server, /PROBE_REFUSE.*127\.0\.0\.1.*out of range/s);
  });

  testServer(peer, "a UDP reply comes from the address that was called", "host=0.0.0.0", async (server) => {
    const [, datagrams] = await bothTransports(server);
    const called = { host: "127.0.0.2", port: server.udp.port };
    datagrams.send(bytes(NULL_CALL), called);
    await datagrams.receive(1);
    assert.equal(datagrams.senders, [called]);
  });

  testServer(peer, "large messages end at their limits", `record=${MIB} buffered=1`, async (server) => {
    const [stream, datagrams] = await bothTransports(server);
    for (const [client, limit] of [
      [stream, MIB],
      [datagrams, 8800],
    ] as const) {
      assert.is((await client.exchange(probeCall(ZEROS, words(limit - 28)))).length, limit);
      assert.is(hex(await client.exchange(probeCall(ZEROS, words(limit - 24)))), hex(SYSTEM_ERR));
    }
    // The buffers hold two records, so at least one of three unfinished calls must go.
    const uploads = [await connect(server), await connect(server), await connect(server)];
    for (const upload of uploads) upload.send(concat(words(0x8000_0000 + MIB), new Uint8Array(MIB - 4)));
    await Promise.race(uploads.map((upload) => upload.untilClosed()));
    await logs(server, /buffers are full/);
    await ping(stream);
    for (const upload of uploads) upload.endSide();
    await Promise.all(uploads.map((upload) => upload.untilClosed()));
    for (let round = 0; round < 3; round++)
      assert.is((await stream.exchange(echoCall(1, new Uint8Array(MIB - 44)))).length, MIB - 16);
    stream.send(words(0x8000_0001 + MIB));
    await stream.untilClosed();
  });

  testServer(
    peer,
    "a new connection replaces the one that is idle longest",
    "connections=2",
    async (server) => {
      const silent = await connect(server);
      const active = await connect(server);
      await ping(active);
      await ping(await connect(server));
      await silent.untilClosed();
      await ping(active);
    },
  );

  testServer(
    peer,
    "a server that has no file descriptors left closes idle connections",
    "strict=1",
    async (server) => {
      for (let count = 0; count < 40; count++) await ping(await connect(server));
    },
    ["prlimit", "--nofile=24"],
  );

  testServer(
    peer,
    "stalled peers are disconnected, and idle peers are not",
    "stall-ms=200",
    async (server) => {
      const idle = await connect(server);
      await ping(idle);
      const deaf = await connect(server, false);
      deaf.send(concat(...new Array(16).fill(record(probeCall(ZEROS, words(3 * MIB))))));
      await logs(server, /no progress/);
      const mute = await connect(server);
      mute.send(words(0x8000_0100));
      await mute.untilClosed();
      await ping(idle);
    },
  );

  for (const [index, transport] of ["TCP", "UDP"].entries())
    testServer(
      peer,
      `a repeated stop signal lets a call over ${transport} finish`,
      "strict=1",
      async (server) => {
        const { program } = server;
        const client = (await bothTransports(server))[index]!;
        const release = await hold(server, client);
        program.process.kill("SIGINT");
        program.process.kill("SIGTERM");
        await eventually("the signals are delivered", () => !hasPendingSignals(program.pid) || undefined);
        release();
        assert.is(hex((await client.receive(1))[0]!), hex(SUCCESS));
        assert.is((await program.ended).code, 0, program.stderr());
      },
    );

  testServer(
    peer,
    "a stopping server sends a large reply to its end",
    `record=${32 * MIB}`,
    async (server) => {
      const client = await connect(server, false);
      client.send(record(probeCall(ZEROS, words(24 * MIB))));
      await eventually("the reply begins", () => client.socket.bytesRead > 0 || undefined);
      server.program.process.kill("SIGTERM");
      client.socket.resume();
      assert.is((await client.receive(1))[0]!.length, 24 * MIB + 28);
      assert.is((await server.program.ended).code, 0);
    },
  );

  testServer(peer, "a stuck handler delays the stop only until the timeout", "stop-ms=50", async (server) => {
    await hold(server, await connect(server));
    server.program.process.kill("SIGTERM");
    const { code, stderr } = await server.program.ended;
    assert.is(code, 0, stderr);
    assert.match(stderr, /interrupting the handler of PROBE_HOLD|still unanswered/);
  });
}

function hasPendingSignals(pid: number): boolean {
  return !/^ShdPnd:\s*0+$/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
}

for (const [index, transport] of ["TCP", "UDP"].entries())
  testServer(
    GO_PEER,
    `with Concurrent, a call over ${transport} blocks no other client`,
    "concurrent=1",
    async (server) => {
      await hold(server, (await bothTransports(server))[index]!);
      for (const client of await bothTransports(server)) await ping(client);
    },
  );

testThatNeeds(
  LACK ?? lackOfPython(),
  "python: a forked child neither keeps nor disturbs the server",
  async () => {
    await succeed(pythonCommand(join(ROOT, "test/system/clients/rpc-peers/forking_server.py")));
  },
);

testThatNeeds(
  PYTHON_PEER.lack ?? lackOfPythonTools(),
  "python: server code passes mypy --strict",
  async () => {
    await PYTHON_PEER.command();
    const cache = join(ROOT, "node_modules/.cache/mypy-rpc-peers");
    await succeed([PYTHON, "-m", "mypy", "--strict", "--cache-dir", cache, "."], {
      cwd: PYTHON_PEER.directory,
      env: { MYPYPATH: PYTHON_CLIENT },
    });
  },
);

testThatNeeds(GO_PEER.lack, "go: server code passes go vet and gofmt", async () => {
  await GO_PEER.command();
  const cwd = GO_PEER.directory;
  await succeed(["go", "vet", "./..."], { cwd, env: { GODEBUG: "gotypesalias=1" } });
  assert.is(await succeed(["gofmt", "-d", "."], { cwd }), "");
});

test.run();
