// test-budget-s: 30
// test-limit-ms: 300000
/** kv_client in the hands of a person: completion in real shells, its own shell, contexts and the man page. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { Terminal } from "../../support/terminal.ts";

const HOME = mkdtempSync(join(tmpdir(), "sundial-"));
const env = {
  HOME,
  XDG_STATE_HOME: "",
  PATH: `${join(ROOT, "bin")}:${process.env["PATH"]}`,
  SUNDIAL_SERVERS: "",
  SUNDIAL_CONFIG: join(HOME, "config.json"),
};
let cluster: RealCluster;

const lackOf = (...programs: string[]) =>
  programs.every((program) => spawnSync("sh", ["-c", `command -v ${program}`]).status === 0)
    ? undefined
    : `there is no ${programs.join(" or ")}`;

test.before(async () => {
  cluster = await RealCluster.start({ size: 1 });
  await cluster
    .client()
    .txn()
    .put("cfg/a b:it's", "spaced")
    .put("cfg/db/host", "db1")
    .put("evil\x1b[2J", "\u009b2J")
    .commit();
});

test.after(async () => {
  await cluster.stop();
  rmSync(HOME, { recursive: true });
});

async function onTerminal(
  command: string,
  body: (terminal: Terminal) => Promise<void>,
  more = {},
): Promise<void> {
  const terminal = new Terminal(command, { ...env, SUNDIAL_SERVERS: cluster.addresses[0]!, ...more });
  await body(terminal).finally(() => terminal.close());
}

/** Completion gives up after half a second, which a busy machine may need: then the line is typed again. */
function completes(terminal: Terminal, keys: string, result: RegExp): Promise<boolean> {
  return eventually(
    `${JSON.stringify(keys)} is completed`,
    async () => {
      terminal.type(keys);
      await terminal.shows(result, 10_000);
      return true;
    },
    120_000,
  );
}

for (const [shell, command] of [
  ["bash", "bash --norc"],
  ["zsh", "zsh -f"],
] as const)
  testThatNeeds(
    lackOf("script", shell),
    `${shell} completes commands, options, keys with any characters, and members`,
    () =>
      onTerminal(command, async (terminal) => {
        terminal.type(`source <(kv_client completion ${shell}); echo re''ady\n`);
        await terminal.shows(/ready/);
        await completes(terminal, "kv_client --outp\tjs\tge\tcf\td\th\t\n", /"value":"db1"/);
        await completes(terminal, "kv_client get cfg/a\t\n", /spaced/);
        await completes(terminal, "kv_client range --prefix=cfg/a\\ b:\t\n", /spaced/);
        await completes(terminal, "kv_client get 'cfg/a \t\n", /spaced/);
        await completes(terminal, "kv_client member remove \t\n", /last|only/);
      }),
  );

testThatNeeds(lackOf("fish"), "fish does, too", async () => {
  const offered = async (line: string) => {
    const script = 'kv_client completion fish | source; complete -C "$argv[1]"';
    return (
      (
        await run(
          ["fish", "--no-config", "-c", script, `kv_client --server ${cluster.addresses[0]} ${line}`],
          { env },
        )
      ).stdout || undefined
    );
  };
  assert.is(await offered("hist"), "history\n");
  assert.is(await eventually("keys", () => offered("get cfg/")), "cfg/a b:it's\ncfg/db/\n");
  assert.is(await eventually("members", () => offered("move-leader ")), "1\n");
});

test("completion offers no control characters, and does not wait for a server that says nothing", async () => {
  const offered = async (server: string, word: string) =>
    (await run(["kv_client", "__complete", `kv_client --timeout=4m --server=${server} get ${word}`], { env }))
      .stdout;
  await eventually(
    "keys are offered",
    async () => (await offered(cluster.addresses[0]!, "")) === "words\ncfg/\n" || undefined,
  );
  const hung = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  await once(hung, "listening");
  assert.is(await offered(`127.0.0.1:${(hung.address() as AddressInfo).port}`, "c"), "words\n");
  hung.close();
});

testThatNeeds(
  lackOf("script"),
  "the shell has completion and history, outlives Ctrl-C, and needs one connection",
  async () => {
    const proxy = await TcpProxy.listen(cluster.servers[0]!.port);
    await onTerminal(`kv_client shell --timeout=60s --server=127.0.0.1:${proxy.port}`, async (terminal) => {
      await terminal.shows(/> /);
      terminal.type("put k 'two words'\nget k\n");
      await terminal.shows(/OK.*\ntwo words\r\n.*> /s);
      terminal.type("txn\n\nincr n 41\nend\n");
      await terminal.shows(/n\t41.*> /s);
      terminal.type("put tab 'a\tb'\nget tab -o json\n");
      await terminal.shows(/"a\\tb".*> /s);
      terminal.type("txn -i\nif k missing\nput k lost\nend\nget k\n");
      await terminal.shows(/ignoring the input.*two words.*> /s);
      terminal.type("nonsense\nput k lost\n");
      await terminal.shows(/unknown command.*> /s);
      assert.is(proxy.connections, 1);
      terminal.type("watch k --with-state\n");
      await terminal.shows(/two words/);
      terminal.type("\x03");
      await terminal.shows(/> /);
      terminal.type("get cfg/a");
      await terminal.shows(/get cfg\/a/);
      // A tab among other keys is taken for pasted text.
      await completes(terminal, "\t", /b:it/);
      terminal.type("\n");
      await terminal.shows(/spaced.*> /s);
      terminal.type("\x04");
      assert.is(await terminal.ended(), 0);
    }).finally(() => proxy.close());
    assert.is(statSync(join(HOME, ".local/state/sundial/history")).mode & 0o777, 0o600);
    await onTerminal("kv_client shell", async (terminal) => {
      await terminal.shows(/> /);
      terminal.type("\x1b[A");
      await terminal.shows(/get cfg\/a/);
    });
  },
);

testThatNeeds(
  lackOf("script"),
  "a terminal gets titles and colours, unless NO_COLOR is set, and no control character of a key or value",
  async () => {
    const shown = async (args: string, more = {}) => {
      let text = "";
      await onTerminal(
        `kv_client --timeout=60s ${args}`,
        async (terminal) => {
          await terminal.ended();
          ({ text } = terminal);
        },
        more,
      );
      return text;
    };
    assert.ok((await shown("ls -l")).startsWith("\x1b[1mSIZE  REVISION"));
    for (const args of ["ls -l", "range", "range -o json", "export", "diff --prefix evil 0"]) {
      const text = await shown(args, { NO_COLOR: "1" });
      assert.match(text, "evil");
      assert.not.match(text, /[^\P{Cc}\t\r\n]/u, args);
    }
  },
);

test("a context counts when it is named, or when it is current and no server is", async () => {
  const client = (args: string, more = {}) =>
    run(["kv_client", ...args.split(" ")], { env: { ...env, ...more } });
  const [address] = cluster.addresses;
  await client(`context set prod --server ${address} -o json`);
  await client("context use prod");
  const get = "get cfg/db/host --timeout=60s";
  assert.match((await client(get)).stdout, /^\{"key"/);
  assert.is((await client(`${get} -o simple`)).stdout, "db1\n");
  assert.is((await client(get, { SUNDIAL_SERVERS: address })).stdout, "db1\n");
  assert.match(
    (await client(`${get} --context prod`, { SUNDIAL_SERVERS: "localhost:1", SUNDIAL_CERTS: HOME })).stdout,
    /^\{"key"/,
  );
  assert.match((await client(`${get} --context dev`)).stderr, /no context "dev".* prod/);
  writeFileSync(
    env.SUNDIAL_CONFIG,
    readFileSync(env.SUNDIAL_CONFIG, "utf8").replace('"server"', '"servers"'),
  );
  assert.match((await client(get)).stderr, /config.json: there is no field "servers"/);
  rmSync(env.SUNDIAL_CONFIG);
});

testThatNeeds(lackOf("man"), "man finds its page beside bin/, with all that the help has", async () => {
  const { stdout, stderr } = await run(["man", "--warnings", "kv_client"], {
    env: { ...env, MANPATH: "", MANWIDTH: "200", LC_ALL: "C.UTF-8" },
  });
  assert.is(stderr, "");
  for (const part of ["kv_client member add", "--delete-others", "if seat/12 missing", "a lock was lost"])
    assert.match(stdout, part);
});

test.run();
