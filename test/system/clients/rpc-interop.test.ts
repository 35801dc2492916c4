// test-limit-ms: 400000
// test-budget-s: 20
/** The clients and servers of Python and Go with those of C and TypeScript, with rpcbind, and with real programs. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CALC, CALC_V1, CalcV1Client, calcV1Service } from "../../../examples/calculator/calc.ts";
import {
  boundTransport,
  boundUdp,
  connectRpcbind,
  RpcClient,
  RpcUdpClient,
  serveRpc,
} from "../../../src/oncrpc/index.ts";
import { boundCalc, withCServer } from "../../support/bound-calc.ts";
import { hex, words } from "../../support/bytes.ts";
import { ROOT, start } from "../../support/child-programs.ts";
import { xidOf } from "../../support/echo-messages.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOfPythonPackage, pythonCommand, succeed } from "../../support/languages.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RawDatagrams } from "../../support/raw-datagrams.ts";
import {
  enterRpcbindNamespaces,
  KINDS,
  MISSING_RPCBIND,
  rpcinfo,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { GO_PEER, PYTHON_PEER, RPC_PEERS } from "./rpc-peers/rpc-peers.ts";
import { SPEC, SPEC_ADD, SPEC_NAP, SPEC_V1 } from "./server-specification/gen/spec.ts";
import { SpecServer } from "./server-specification/spec-server.ts";

const LACK = enterRpcbindNamespaces(MISSING_RPCBIND) ?? PYTHON_PEER.lack ?? GO_PEER.lack;
const RSTATD = "/usr/sbin/rpc.rstatd";
const HOST = "127.0.0.1";
const PROTOCOLS = ["tcp", "udp"] as const;

async function addInTypeScript(protocol: "tcp" | "udp"): Promise<string> {
  const service = { host: HOST, prog: CALC, vers: CALC_V1 };
  const rpc =
    protocol === "tcp" ? new RpcClient(boundTransport(service)) : new RpcUdpClient(boundUdp(service));
  const result = await new CalcV1Client(rpc).add({ left: 40, right: 2 }).finally(() => rpc.close());
  return result.ok ? String(result.value) : result.problem;
}

async function callFromAllLanguages(): Promise<void> {
  for (const protocol of PROTOCOLS) {
    const sums = {
      c: (await succeed([boundCalc(), "client", HOST, protocol])).trim(),
      typescript: await addInTypeScript(protocol),
      python: (await PYTHON_PEER.ask("add", protocol, HOST)).join(),
      go: (await GO_PEER.ask("add", protocol, HOST)).join(),
    };
    assert.equal(sums, { c: "42", typescript: "42", python: "42", go: "42" }, protocol);
  }
}

async function registrations(): Promise<string[]> {
  const rpcbind = await connectRpcbind();
  const entries = await rpcbind.dump().finally(() => rpcbind.close());
  return entries
    .filter(({ prog }) => prog === CALC)
    .map(({ netid, address }) => `${netid} ${address}`)
    .sort();
}

const netids = async (): Promise<string[]> => (await registrations()).map((entry) => entry.split(" ")[0]!);

testThatNeeds(LACK, "clients in four languages call servers in four languages, over TCP and UDP", () =>
  withRpcbindProgram("debian", [], async () => {
    await withCServer(["server", "netpath"], callFromAllLanguages);
    const service = calcV1Service({ add: ({ left, right }) => ({ ok: true, value: left + right }) });
    const running = await serveRpc({ services: [service], closeOnSignals: false });
    await callFromAllLanguages().finally(() => running.close());
    for (const peer of RPC_PEERS) await peer.serving(["serve"], callFromAllLanguages);
  }),
);

for (const peer of RPC_PEERS) {
  const { language } = peer;

  for (const kind of KINDS)
    testThatNeeds(
      LACK,
      `${language}: rpcinfo lists and pings a server until it stops, with ${kind} rpcbind`,
      () =>
        withRpcbindProgram(kind, [], () =>
          peer.serving(["serve", "host=::"], async (server) => {
            const { stdout } = await rpcinfo("debian", ["-p", HOST]);
            for (const protocol of PROTOCOLS) {
              assert.match(stdout, new RegExp(`${CALC} +1 +${protocol} +${server[protocol].port}\\b`));
              for (const [netid, host] of [
                [protocol, HOST],
                [`${protocol}6`, "::1"],
              ] as const) {
                const ping = await rpcinfo("debian", ["-T", netid, host, String(CALC)]);
                assert.is(ping.stdout, `program ${CALC} version 1 ready and waiting\n`, ping.stderr);
              }
              assert.equal(await peer.ask("add", protocol, "[::1]", "localhost"), ["42", "42"]);
            }
            server.program.process.kill("SIGTERM");
            const { code, stderr } = await server.program.ended;
            assert.equal([code, stderr, await registrations()], [0, "", []]);
          }),
        ),
    );

  testThatNeeds(
    LACK,
    `${language}: on request, a server replaces the entries of other processes, but not of its own`,
    () =>
      withRpcbindProgram("debian", [], () =>
        peer.serving(["serve", "host=::"], (older) =>
          peer.serving(["serve-each-transport"], async (newer) => {
            assert.equal(await netids(), ["tcp", "udp"]);
            const before = await registrations();
            older.program.process.kill("SIGTERM");
            await older.program.ended;
            assert.equal(await registrations(), before);
            newer.program.process.kill("SIGTERM");
            await newer.program.ended;
            assert.equal(await registrations(), []);
          }),
        ),
      ),
  );

  testThatNeeds(LACK, `${language}: an error names the port of a stale registration`, () =>
    withRpcbindProgram("debian", [], () =>
      peer.serving(["serve"], async (server) => {
        server.program.process.kill("SIGKILL");
        await server.program.ended;
        for (const protocol of PROTOCOLS) {
          const [error] = await peer.ask("add", protocol, HOST);
          assert.match(error!, new RegExp(`^CONNECT_FAILED.*${HOST}:${server[protocol].port}\\b.*refused`));
        }
      }),
    ),
  );

  testThatNeeds(LACK, `${language}: RFC 5531 §8.4.1: a normal call closes a batch of one-way calls`, () =>
    peer.serving(["serve"], async ({ tcp, udp }) => {
      assert.equal(await peer.ask("batch", "tcp", `${HOST}:${tcp.port}`), [
        "90",
        "PROC_UNAVAIL: the server rejected an earlier one-way call",
        "90",
      ]);
      const reader = await RawDatagrams.open(udp);
      let xid = 0;
      await eventually("the call before the close arrives", async () => {
        const reply = await reader.exchange(words(++xid, 0, 2, 0x2000_0e50, 1, 7, 0, 0, 0, 0));
        return hex(reply.subarray(24)) === hex(words(100)) || undefined;
      }).finally(() => reader.destroy());
      // Over UDP, nothing is confirmed.
      assert.equal(await peer.ask("batch", "udp", `${HOST}:${udp.port}`), ["190", "190", "190"]);
    }),
  );

  testThatNeeds(
    LACK,
    `${language}: a UDP call is sent again unchanged, and any address may answer`,
    async () => {
      const server = await RawDatagrams.open();
      const other = await RawDatagrams.open(undefined, "127.0.0.2", server.address.port);
      try {
        const answer = peer.ask("add", "udp", `${HOST}:${server.address.port}`);
        const [first, second] = await server.receive(2);
        assert.is(hex(second!), hex(first!));
        const xid = xidOf(first!);
        for (const reply of [words(xid), sumReply(xid + 1, 1), sumReply(xid, 42)])
          other.send(reply, server.senders[0]);
        assert.equal(await answer, ["42"]);
      } finally {
        server.destroy();
        other.destroy();
      }
    },
  );

  testThatNeeds(
    LACK,
    `${language}: a UDP client works after a timeout, and drops the late reply`,
    async () => {
      const server = await RawDatagrams.open();
      try {
        const answers = peer.ask("add-after-timeout", `${HOST}:${server.address.port}`);
        const [first, second] = await server.receive(2);
        server.answer(0, sumReply(xidOf(first!), 0));
        server.answer(1, sumReply(xidOf(second!), 42));
        assert.match(
          (await answers).join("\n"),
          /^(TIMEOUT|CANCELED): no reply from 127\.0\.0\.1:\d+ over UDP.*\n42$/,
        );
      } finally {
        server.destroy();
      }
    },
  );

  testThatNeeds(LACK, `${language}: a UDP lookup over IPv6 sends the address that it called`, async () => {
    const address = "2001:db8:1111:2222:3333:4444:5555:6666";
    execFileSync("ip", ["address", "replace", `${address}/128`, "dev", "lo", "nodad"]);
    const rpcbind = await RawDatagrams.open(undefined, address, 111);
    try {
      const answer = peer.ask("add", "udp", `[${address}]`);
      const [call] = await rpcbind.receive(1);
      assert.ok(Buffer.from(call!).includes(`${address}.0.111`), hex(call!));
      rpcbind.answer(0, words(xidOf(call!), 1, 0, 0, 0, 0, 0));
      assert.match((await answer).join(), /^NOT_REGISTERED: .* for UDP$/);
    } finally {
      rpcbind.destroy();
    }
  });
}

function sumReply(xid: number, sum: number): Uint8Array {
  return words(xid >>> 0, 1, 0, 0, 0, 0, 1, sum);
}

testThatNeeds(
  LACK ?? lackOf(existsSync(RSTATD) ? [] : ["rstatd"]),
  "both clients read the real rpc.rstatd",
  () =>
    withRpcbindProgram("debian", [], async () => {
      // It becomes a daemon, and ends with the test's namespaces.
      execFileSync(RSTATD, { stdio: "ignore" });
      await eventually(
        "rpc.rstatd answers",
        async () => (await rpcinfo("debian", ["-u", HOST, "100001", "3"])).code === 0 || undefined,
      );
      const booted = Date.now() / 1000 - Number.parseFloat(readFileSync("/proc/uptime", "utf8"));
      for (const peer of RPC_PEERS) {
        const [seconds] = await peer.ask("boot-time", "udp", HOST);
        assert.ok(Math.abs(Number(seconds) - booted) < 600, `${peer.language}: ${seconds}, not ${booted}`);
        const [error] = await peer.ask("boot-time", "tcp", HOST);
        assert.match(error!, /^NOT_REGISTERED: .* for TCP; it is registered for UDP, so /);
      }
    }),
);

const VISA_SESSION = `import pyvisa
supply = pyvisa.ResourceManager("@py").open_resource("TCPIP::${HOST}::INSTR", read_termination="\\n", timeout=60000)
print(supply.query("*IDN?"))
supply.write("VOLT 1.5")
supply.chunk_size = 3
print(supply.query_ascii_values("VOLT?"))
try:
    supply.query("UNKNOWN?")
except pyvisa.VisaIOError as error:
    print(error.abbreviation)
supply.close()
`;

testThatNeeds(LACK ?? lackOfPythonPackage("pyvisa_py"), "the simulated instrument answers PyVISA", () =>
  withRpcbindProgram("debian", [], async () => {
    const instrument = start(pythonCommand(join(ROOT, "examples/instrument/instrument.py")));
    await eventually(
      "the instrument is ready",
      () => instrument.stdout() || instrument.stderr() || undefined,
    );
    assert.is(instrument.stderr(), "");
    const printed = await succeed(pythonCommand("-c", VISA_SESSION)).finally(() =>
      instrument.process.kill("SIGINT"),
    );
    assert.is(printed, "Sundial,Simulated supply,0,1.0\n[1.5]\nVI_ERROR_TMO\n");
    const { code, stderr } = await instrument.ended;
    assert.equal([code, stderr], [0, ""]);
  }),
);

const VISA_UDP_CLIENTS = `import sys
from pyvisa_py.protocols import rpc
def call(proc, argument):
    client = rpc.RawUDPClient("${HOST}", ${SPEC}, ${SPEC_V1}, int(sys.argv[1]))
    client.packer, client.unpacker = rpc.Packer(), rpc.Unpacker(b"")
    client.make_call(proc, argument, client.packer.pack_uint, None)
    client.close()
    return client.unpacker
# The client retransmits this call after a second.
call(${SPEC_NAP.proc}, 1200)
for _ in range(1000):
    total = call(${SPEC_ADD.proc}, 1).unpack_uint()
print(total)
`;

testThatNeeds(
  LACK ?? lackOfPythonPackage("pyvisa_py"),
  "each call of PyVISA-py's UDP clients runs once, although all of them have the xid 1",
  async () => {
    const totals = (["typescript", "python", "go"] as const).map(async (language) => {
      const server = await SpecServer.start(language, { register: 0 }, []);
      const clients = pythonCommand("-c", VISA_UDP_CLIENTS, String(server.udp.port));
      return Number(await succeed(clients).finally(() => server.destroy()));
    });
    assert.equal(await Promise.all(totals), [1001, 1001, 1001]);
  },
);

test.run();
