// test-limit-ms: 300000
/** Runs the examples of docs/toolkit/porting.md between TypeScript and libtirpc, in both directions. */
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TALLY, TALLY_V1 } from "../../../examples/porting/tally.ts";
import { connectRpcbind, toUniversalAddress } from "../../../src/oncrpc/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { ROOT, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { testThatNeeds } from "../../support/needs.ts";
import {
  enterRpcbindNamespaces,
  MISSING_RPCBIND,
  withRpcbindProgram,
} from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { missingCPackages } from "../../support/stock-rpcgen.ts";
import { UdpProxy } from "../../support/udp-proxy.ts";

type Language = "C" | "TypeScript";

const LACK = enterRpcbindNamespaces([...missingCPackages(), ...MISSING_RPCBIND]);
const EXAMPLES = join(ROOT, "examples", "porting");
const PAGE = readFileSync(join(ROOT, "docs", "toolkit/porting.md"), "utf8");
const DIRECTORY = scratchDirectory();
const HOST = "127.0.0.1";
const FOREVER_MS = 1_000_000;

/** What each client prints for each kind of failure. */
const ERRORS = {
  C: {
    denied: /credential too weak/,
    timeout: /Timed out/,
    tcp: /Unable to receive/,
    udp: /Unable to receive/,
  },
  TypeScript: {
    denied: /^AUTH_ERROR.*AUTH_TOOWEAK/,
    timeout: /^CALL_TIMEOUT/,
    tcp: /^CONNECTION_LOST/,
    udp: /ECONNREFUSED/,
  },
} as const;

const bundles = await Bundles.build(["examples/porting/client.ts", "examples/porting/server.ts"]);

function codeBlocks(language: string): string[] {
  return [...PAGE.matchAll(/^```(\w*)\n(.*?)^```$/gms)]
    .filter(([, tag]) => tag === language)
    .map(([, , code]) => code!);
}

test.before(() => {
  if (LACK !== undefined) return;
  for (const file of ["tally.x", "client.c", "server.c"])
    copyFileSync(join(EXAMPLES, file), join(DIRECTORY, file));
  execFileSync("sh", ["-ec", codeBlocks("sh").join("")], { cwd: DIRECTORY });
  copyFileSync(join(ROOT, "test/system/interop/c/after-timeout.c"), join(DIRECTORY, "after-timeout.c"));
  const build =
    "gcc after-timeout.c tally_clnt.c tally_xdr.c $(pkg-config --cflags --libs libtirpc) -o after-timeout";
  execFileSync("sh", ["-ec", build], { cwd: DIRECTORY });
});

function startExample(
  language: Language,
  name: "client" | "server",
  args: readonly string[],
): RunningProgram {
  if (language === "C") return start([join(DIRECTORY, name), ...args]);
  return start([process.execPath, bundles.pathOf(`examples/porting/${name}.ts`), ...args]);
}

function printed(server: RunningProgram, text: string): Promise<true> {
  return eventually(`the server prints "${text}"`, () => server.stdout().includes(text) || undefined);
}

async function outputOf(client: RunningProgram): Promise<string> {
  const { code, stdout, stderr } = await client.ended;
  assert.is(code, 0, stderr);
  return stdout.trim();
}

async function failsWith(client: RunningProgram, expected: RegExp): Promise<void> {
  const { code, stderr } = await client.ended;
  assert.match(stderr, expected, stderr);
  assert.is(code, 1);
}

/** Registers a proxy in place of the server's UDP port. The proxy drops the first reply. */
async function withFirstReplyLost(use: () => Promise<void>): Promise<void> {
  const program = { prog: TALLY, vers: TALLY_V1, netid: "udp" };
  const rpcbind = await connectRpcbind();
  const server = { host: HOST, port: (await rpcbind.getPort(program))! };
  const proxy = await UdpProxy.listen(server, (from, index) =>
    from === "server" && index === 0 ? "lost" : "passes",
  );
  try {
    await rpcbind.unset(program);
    await rpcbind.set({ ...program, address: toUniversalAddress(proxy) });
    await use();
    assert.ok(proxy.sent.client > 1, "the client retransmits the call");
  } finally {
    proxy.close();
    rpcbind.close();
  }
}

for (const clientLanguage of ["C", "TypeScript"] as const) {
  const serverLanguage = clientLanguage === "C" ? "TypeScript" : "C";
  const errors = ERRORS[clientLanguage];
  const client = (command: string): RunningProgram =>
    startExample(clientLanguage, "client", [HOST, ...command.split(" ")]);

  const example = (
    title: string,
    serverFlags: string[],
    body: (server: RunningProgram, rpcbind: RunningProgram) => Promise<void>,
  ): void =>
    testThatNeeds(LACK, `${clientLanguage} client, ${serverLanguage} server: ${title}`, () =>
      withRpcbindProgram("debian", [], async (rpcbind) => {
        const server = startExample(serverLanguage, "server", serverFlags);
        try {
          await printed(server, "ready");
          await body(server, rpcbind);
        } finally {
          server.process.kill("SIGKILL");
          await server.ended;
        }
      }),
    );

  example("the service is found through rpcbind over TCP and UDP", [], async () => {
    assert.is(await outputOf(client("tcp add 5")), "5");
    assert.is(await outputOf(client("udp add 2")), "7");
  });

  example("AUTH_SYS reaches the handler, and AUTH_NONE is denied", [], async () => {
    assert.is(await outputOf(client("tcp whoami sys")), `uid ${process.getuid!()}, gid ${process.getgid!()}`);
    await failsWith(client("tcp whoami none"), errors.denied);
  });

  example("a slow call times out over TCP and UDP", [], async () => {
    await failsWith(client(`tcp slow-add 5 ${FOREVER_MS} 200`), errors.timeout);
    await failsWith(client(`udp slow-add 5 ${FOREVER_MS} 200`), errors.timeout);
  });

  example("a retransmitted call runs once with the duplicate request cache", [], () =>
    withFirstReplyLost(async () => assert.is(await outputOf(client("udp add 5")), "5")),
  );

  example("a retransmitted call runs twice without the cache", ["--no-cache"], () =>
    withFirstReplyLost(async () => assert.is(await outputOf(client("udp add 5")), "10")),
  );

  for (const protocol of ["tcp", "udp"] as const) {
    example(`a ${protocol} call fails when the server is killed`, [], async (server) => {
      const waiting = client(`${protocol} slow-add 5 ${FOREVER_MS} 60000`);
      await printed(server, "slow call started");
      server.process.kill("SIGKILL");
      await failsWith(waiting, errors[protocol]);
    });
  }

  example("the server finishes the call of a client that is killed", [], async (server) => {
    const waiting = client("tcp slow-add 5 1000 60000");
    await printed(server, "slow call started");
    waiting.process.kill("SIGKILL");
    await eventually(
      "the total is 5",
      async () => (await outputOf(client("tcp add 0"))) === "5" || undefined,
    );
  });

  if (serverLanguage === "TypeScript") {
    example("a stopping server finishes its calls although rpcbind is down", [], async (server, rpcbind) => {
      const waiting = client("tcp slow-add 5 1000 60000");
      await printed(server, "slow call started");
      rpcbind.process.kill("SIGTERM");
      await rpcbind.ended;
      server.process.kill("SIGTERM");
      assert.is(await outputOf(waiting), "5");
      assert.is((await server.ended).code, 0);
    });

    for (const [next, status] of [
      ["ping", "RPC: Success"],
      ["denied", "RPC: Authentication error"],
      ["add", "RPC: Success"],
    ] as const)
      example(`a TCP client remains usable after a timeout; next call: ${next}`, [], async () => {
        const output = await outputOf(start([join(DIRECTORY, "after-timeout"), HOST, next]));
        assert.equal(output.split("\n"), ["RPC: Timed out", status, "5"]);
      });

    example("onGone reports a client that is killed", [], async (server) => {
      const waiting = client(`tcp slow-add 5 ${FOREVER_MS} ${FOREVER_MS}`);
      await printed(server, "slow call started");
      waiting.process.kill("SIGKILL");
      await printed(server, "the client disconnected");
    });
  }

  example("the final call of a batch sees all batched calls", [], async () => {
    assert.is(await outputOf(client("tcp batch 10000")), "50005000");
  });
}

test("all C and TypeScript code on the porting page comes from the examples", () => {
  const unindented = (code: string): string => code.replace(/^ +/gm, "");
  for (const extension of ["c", "ts"]) {
    const files = ["client", "server"].map((name) =>
      readFileSync(join(EXAMPLES, `${name}.${extension}`), "utf8"),
    );
    const blocks = codeBlocks(extension);
    assert.ok(blocks.length > 0);
    for (const block of blocks) assert.ok(unindented(files.join("")).includes(unindented(block)), block);
  }
});

test.run();
