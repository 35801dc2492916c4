/** UDP between TypeScript and C: clients and servers from stock rpcgen and libtirpc, and a network that loses replies. */
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type HostPort, RpcServer, RpcUdpClient } from "../../../src/oncrpc/index.ts";
import { COUNTER_ADD, counterService } from "../../support/counter-service.ts";
import { lackOf, lackOfIpv6, testThatNeeds } from "../../support/needs.ts";
import { isInstalled, type ProgramResult, runProgram, ServerProcess } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import { type Fates, UdpProxy } from "../../support/udp-proxy.ts";

const HERE = dirname(fileURLToPath(import.meta.url));
const LACK = lackOf(missingCPackages());
/** Debian has it where only root looks. */
const RPCINFO = ["rpcinfo", "/usr/sbin/rpcinfo"].find((path) =>
  isInstalled("sh", ["-c", `command -v ${path}`]),
);
const LACK_IPV6 = LACK ?? lackOfIpv6();

interface Programs {
  readonly client: string;
  readonly server: string;
}

let programs: Programs | undefined;

function build(): Programs {
  const directory = scratchDirectory();
  const generated = rpcgen(join(HERE, "c", "counter.x"), directory);
  const [xdr, client, dispatch] = compileGenerated(
    [generated.xdr, generated.client, generated.dispatch],
    directory,
  ) as [string, string, string];
  return {
    client: compileProgram(join(HERE, "c", "udp-client.c"), [xdr, client], directory),
    server: compileProgram(join(HERE, "c", "udp-server.c"), [xdr, dispatch], directory),
  };
}

/** Runs the C client. */
function add(to: HostPort, ...numbers: readonly number[]): Promise<ProgramResult> {
  programs ??= build();
  return runProgram(programs.client, [to.host, String(to.port), ...numbers.map(String)]);
}

/** Serves the counter from TypeScript. */
async function withServer(
  host: string,
  use: (address: HostPort, server: RpcServer) => Promise<void>,
): Promise<void> {
  const server = new RpcServer({ services: [counterService()] });
  try {
    await use(await server.listenUdp({ host }), server);
  } finally {
    await server.close();
  }
}

/** Serves the counter from C. */
async function withServerInC(host: string, use: (address: HostPort) => Promise<void>): Promise<void> {
  programs ??= build();
  const server = new ServerProcess(programs.server, [host]);
  try {
    await use({ host, port: Number(await server.prints(/^\d+$/m)) });
  } finally {
    await server.kill();
  }
}

async function withClient(to: HostPort, use: (client: RpcUdpClient) => Promise<void>): Promise<void> {
  const client = new RpcUdpClient(to, { retransmission: { minMs: 20 } });
  try {
    await use(client);
  } finally {
    client.close();
  }
}

const done = (stdout: string): ProgramResult => ({ exitCode: 0, stdout, stderr: "" });
const losesReplies: Fates = (from, index) => (from === "server" && index % 3 !== 2 ? "lost" : "passes");

testThatNeeds(
  LACK,
  "clntudp_create: a C client calls our server, up to the largest reply it has room for",
  () =>
    withServer("127.0.0.1", async (address) => {
      assert.equal(await add(address, 1, 0, 2, 8000, -5, 3), done("1 0\n3 8000\n-2 3\n"));
    }),
);

testThatNeeds(LACK_IPV6, "clnt_tli_create: a C client calls our server over IPv6", () =>
  withServer("::1", async (address) => {
    assert.equal(await add(address, 1, 0, 2, 8000), done("1 0\n3 8000\n"));
  }),
);

testThatNeeds(
  lackOf(RPCINFO === undefined ? ["rpcbind"] : []),
  "rpcinfo -T udp pings our server, and learns its versions and what it has not got",
  () =>
    withServer("127.0.0.1", async ({ port }) => {
      const flags = ["-a", `127.0.0.1.${port >> 8}.${port & 0xff}`, "-T", "udp"];
      const ask = (...numbers: readonly number[]): Promise<ProgramResult> =>
        runProgram(RPCINFO!, [...flags, ...numbers.map(String)]);
      const { prog } = COUNTER_ADD;
      assert.is((await ask(prog, 1)).stdout, `program ${prog} version 1 ready and waiting\n`);
      // Without a version it calls one that nobody has, and then each in the range that the answer names.
      assert.is((await ask(prog)).stdout, `program ${prog} version 1 ready and waiting\n`);
      assert.match((await ask(prog, 7)).stderr, /low version = 1, high version = 1/);
      assert.match((await ask(536_999_999, 1)).stderr, /Program unavailable/);
    }),
);

testThatNeeds(LACK, "a C client whose replies are lost sends its calls again; each is carried out once", () =>
  withServer("127.0.0.1", async (address, server) => {
    const proxy = await UdpProxy.listen(address, losesReplies);
    assert.equal(await add(proxy, 1, 0, 2, 100, 4, 0), done("1 0\n3 100\n7 0\n"));
    const { calls, duplicatesAnswered } = server.stats.udp;
    assert.is(calls, 3);
    assert.ok(duplicatesAnswered >= 6);
    proxy.close();
  }),
);

for (const [host, lack] of [
  ["127.0.0.1", LACK],
  ["::1", LACK_IPV6],
] as const) {
  testThatNeeds(lack, `our client calls a C server at ${host}, many calls at a time`, () =>
    withServerInC(host, (address) =>
      withClient(address, async (client) => {
        const adds = Array.from({ length: 50 }, () => client.call(COUNTER_ADD, { add: 2, fill: 0 }));
        const totals = (await Promise.all(adds)).map(({ total }) => total);
        assert.equal(
          totals.sort((a, b) => a - b),
          adds.map((_, i) => 2 * (i + 1)),
        );
        const { total, filler } = await client.call(COUNTER_ADD, { add: 0, fill: 8000 });
        assert.equal([total, filler.length], [100, 8000]);
      }),
    ),
  );
}

testThatNeeds(
  LACK,
  "a C server takes what our client sends again for the same call, and answers it from its cache",
  () =>
    withServerInC("127.0.0.1", async (address) => {
      const proxy = await UdpProxy.listen(address, losesReplies);
      await withClient(proxy, async (client) => {
        for (const expected of [3, 6, 9])
          assert.is((await client.call(COUNTER_ADD, { add: 3, fill: 0 })).total, expected);
        assert.ok(client.stats.retransmissions >= 6);
      });
      proxy.close();
    }),
);

test.run();
