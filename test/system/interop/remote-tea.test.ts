/** Remote Tea (Java) as client of our server and as server of our client: an implementation that shares nothing with C's. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Authenticate,
  AuthStat,
  type Credential,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { hex, words } from "../../support/bytes.ts";
import { run } from "../../support/child-programs.ts";
import { failureOfClass } from "../../support/failure.ts";
import fc from "../../support/fast-check.ts";
import { everything } from "../../support/gauntlet/arbitrary-gauntlet.ts";
import { gauntletServices } from "../../support/gauntlet/gauntlet-service.ts";
import { GAUNTLET_BYTES, GauntletV2Client, GauntletV4Client } from "../../support/gauntlet/gen/gauntlet.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { buildJava, missingJavaPackages } from "../../support/remote-tea.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const HERE = dirname(fileURLToPath(import.meta.url));
const IDL = join(HERE, "..", "..", "support", "gauntlet", "gauntlet.x");
const LACK = lackOf(missingJavaPackages());
const CALLS = 500;

let built: readonly string[] | undefined;

function java(...args: string[]): string[] {
  built ??= buildJava(IDL, join(HERE, "java"), "GauntletPeer", scratchDirectory());
  return [...built, ...args];
}

/** Serves on TCP or UDP; the Java client calls. Returns what it says. */
async function javaCalls(
  transport: "tcp" | "udp",
  args: readonly string[],
  authenticate?: Authenticate,
): Promise<string> {
  const options = authenticate === undefined ? {} : { authenticate };
  const server = new RpcServer({ services: gauntletServices(), ...options });
  const { port } = await (transport === "tcp" ? server.listen() : server.listenUdp());
  const { stdout, stderr, code } = await run(
    java("client", transport, String(port), "7", String(CALLS), ...args),
  );
  await server.close();
  assert.is(code, 0, stderr);
  return stdout;
}

/** A Java server; `use` is given the port of its TCP socket, and that of its UDP socket. */
async function withJavaServer(use: (tcpPort: number, udpPort: number) => Promise<void>): Promise<void> {
  const [command, ...args] = java("server");
  const child = spawn(command!, args, { stdio: ["pipe", "pipe", "inherit"] });
  const [line] = (await once(createInterface(child.stdout), "line")) as [string];
  const [ready, tcpPort, udpPort] = line.split(" ");
  assert.is(ready, "ready");
  try {
    await use(Number(tcpPort), Number(udpPort));
  } finally {
    child.stdin.end();
    await once(child, "exit");
  }
}

for (const transport of ["tcp", "udp"] as const)
  testThatNeeds(
    LACK,
    `a Java client makes ${CALLS} calls with random values over ${transport}, and gets each back`,
    async () => assert.is(await javaCalls(transport, []), `${CALLS} calls\n`),
  );

testThatNeeds(
  LACK,
  "RFC 5531 appendix A: a Java client uses the short credential that our server gives it, and gives it up when told",
  async () => {
    const flavors = { none: 0, sys: 0, short: 0, other: 0 };
    const known = new Set<string>();
    const credential: Credential = { flavor: "sys", stamp: 0, machineName: "mars", uid: 1, gid: 1, gids: [] };
    const said = await javaCalls("tcp", ["sys"], (request) => {
      const given = request.credential;
      flavors[given.flavor] += 1;
      if (given.flavor === "short") {
        // Every 100th is forgotten.
        const forgets = flavors.short % 100 === 0;
        return forgets || !known.has(hex(given.body)) ? AuthStat.AUTH_REJECTEDCRED : { credential };
      }
      assert.is(given.flavor === "sys" && given.machineName, "mars");
      const body = words(known.size);
      known.add(hex(body));
      return { credential: given, verifier: { flavor: 2, body } };
    });
    assert.is(said, `${CALLS} calls\n`);
    assert.ok(flavors.short > CALLS && flavors.sys >= 5 && flavors.sys < 10, JSON.stringify(flavors));
  },
);

testThatNeeds(LACK, "a Java server gives our client each of 500 random values back", () =>
  withJavaServer(async (port) => {
    const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }));
    const client = new GauntletV2Client(rpc);
    for (const value of await fc.sample(everything, { numRuns: CALLS, seed: 7 }))
      assert.equal(await client.everything(value), value);
    assert.is(await new GauntletV4Client(rpc).only(-5), -5);
    const unknown = { ...GAUNTLET_BYTES, proc: 99 };
    const error = await failureOfClass(
      RpcAcceptedError,
      rpc.call(unknown, { fixed: new Uint8Array(3), data: new Uint8Array(0), name: "" }),
    );
    assert.is(error.code, "PROC_UNAVAIL");
    rpc.close();
  }),
);

testThatNeeds(LACK, "a Java server gives our client each of 500 random values back over UDP", () =>
  withJavaServer(async (_tcpPort, port) => {
    const rpc = new RpcUdpClient({ host: "127.0.0.1", port });
    const client = new GauntletV2Client(rpc);
    for (const value of await fc.sample(everything, { numRuns: CALLS, seed: 8 }))
      assert.equal(await client.everything(value), value);
    rpc.close();
  }),
);

testThatNeeds(
  LACK,
  "RFC 5531 appendix A: our client uses the short credential that a Java server gives it",
  () =>
    withJavaServer(async (port) => {
      const credential: Credential = {
        flavor: "sys",
        stamp: 1,
        machineName: "venus",
        uid: 5,
        gid: 6,
        gids: [7],
      };
      const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }), { credential });
      const client = new GauntletV2Client(rpc);
      for (let i = 0; i < 10; i++)
        assert.equal(await client.flag({ on: true, since: BigInt(i) }), { on: true, since: BigInt(i) });
      rpc.close();
    }),
);

test.run();
