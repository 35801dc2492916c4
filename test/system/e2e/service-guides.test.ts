// test-mostly-waits
// test-limit-ms: 400000
// test-budget-s: 25
/** The commands and programs of "Configure an application" and "Write a service" do what the guides say. */
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { ROOT, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import {
  GO_CLIENT,
  goCommand,
  lackOfGo,
  lackOfPython,
  pythonCommand,
  succeed,
} from "../../support/languages.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { NGINX_LACK } from "../ops/nginx-cluster.ts";
import { compileProject } from "../released/compile-project.ts";

interface Language {
  readonly name: string;
  readonly lack: string | undefined;
  /** Returns the command that runs the guides' program `follow` or `service`. */
  readonly prepare: (program: string) => Promise<string[]>;
}

const GUIDES = ["configuration.md", "service.md"].map((name) =>
  readFileSync(join(ROOT, "docs/guides", name), "utf8"),
);
const BLOCKS = [...GUIDES.join("\n").matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(([, language, text]) => ({
  language: language!,
  text: text!,
}));
const PATH = `${join(ROOT, "bin")}:${process.env["PATH"]}`;

/** Returns the block whose first line is a comment with this file name. */
function fileOfGuides(name: string): string {
  const block = BLOCKS.find(({ text }) => text.split("\n")[0]!.split(" ")[1] === name);
  assert.ok(block, `the guides have no file ${name}`);
  return block.text;
}

/** Returns a directory that has installed the client and Zod. */
function nodeProject(): string {
  const directory = scratchDirectory();
  const installed = join(directory, "node_modules", "sundial-kv");
  mkdirSync(installed, { recursive: true });
  for (const part of ["dist", "package.json"]) symlinkSync(join(ROOT, part), join(installed, part));
  symlinkSync(join(ROOT, "node_modules", "zod"), join(directory, "node_modules", "zod"));
  return directory;
}

const LANGUAGES: readonly Language[] = [
  {
    name: "TypeScript",
    lack: undefined,
    async prepare(program) {
      const file = join(nodeProject(), `${program}.mts`);
      writeFileSync(file, fileOfGuides(`${program}.mts`));
      return [process.execPath, file];
    },
  },
  {
    name: "Python",
    lack: lackOfPython(),
    prepare: async (program) => pythonCommand("-c", fileOfGuides(`${program}.py`)),
  },
  {
    name: "Go",
    lack: lackOfGo(),
    async prepare(program) {
      const cwd = scratchDirectory();
      writeFileSync(join(cwd, `${program}.go`), fileOfGuides(`${program}.go`));
      for (const args of [
        ["init", "shop"],
        ["edit", "-replace", `sundial.example/kv=${GO_CLIENT}`],
        ["tidy"],
      ])
        await succeed(["go", "mod", ...args], { cwd, env: { GOPROXY: "off" } });
      return goCommand(`${program}.go`, cwd);
    },
  },
];

function prints(program: RunningProgram, text: string): Promise<boolean> {
  return eventually(`the program prints "${text}"`, () => {
    assert.match(program.stdout() + program.stderr(), text);
    return true;
  });
}

function serves(port: number, body: string | RegExp): Promise<boolean> {
  return eventually(`port ${port} serves ${body}`, async () => {
    const response = await fetch(`http://127.0.0.1:${port}`, { headers: { connection: "close" } });
    assert.match(await response.text(), body);
    return true;
  });
}

async function stopsCleanly(program: RunningProgram): Promise<void> {
  program.process.kill("SIGTERM");
  const { code, stderr } = await program.ended;
  assert.is(code, 0, stderr);
}

function putDatabase(kv: KvClient, host: string, port: string): Promise<unknown> {
  return kv.txn().put("shop/db/host", host).put("shop/db/port", port).commit();
}

async function backendsOf(kv: KvClient): Promise<string> {
  const { pairs } = await kv.range({ prefix: "web/backends/" });
  return pairs.map(({ value }) => value).join();
}

for (const { name, lack, prepare } of LANGUAGES) {
  testThatNeeds(lack, `${name}: the first program follows valid settings until SIGTERM`, async () => {
    const command = await prepare("follow");
    await withLocalServer(async ({ kv, addresses }) => {
      await putDatabase(kv, "db1", "5432");
      const program = start(command, { env: { SUNDIAL_SERVERS: addresses.join() } });
      await prints(program, "Hello, db1:5432\n");
      await kv.put("shop/db/port", "many");
      await prints(program, "shop/db/port");
      await kv.txn().put("shop/db/port", "6432").put("shop/greeting", "12345").commit();
      await prints(program, "12345, db1:6432\n");
      await stopsCleanly(program);
      assert.is(program.stdout(), "Hello, db1:5432\n12345, db1:6432\n");
    });
  });

  testThatNeeds(lack, `${name}: the service follows its settings, registers, leads and stops`, async () => {
    const command = await prepare("service");
    const [firstPort, secondPort, closedPort] = (await freePorts(3)) as [number, number, number];
    await withLocalServer(async ({ kv, addresses }) => {
      const options = { cwd: scratchDirectory(), env: { SUNDIAL_SERVERS: addresses.join() } };
      const startOn = (port: number): RunningProgram =>
        start([...command, "127.0.0.1", String(port)], options);
      await putDatabase(kv, "db1", "5432");
      const first = startOn(firstPort);
      await prints(first, "database db1:5432");
      await prints(first, "running the job");
      assert.is(await backendsOf(kv), `127.0.0.1:${firstPort}`);
      await serves(firstPort, "Hello\n");
      await kv.put("shop/greeting", "Hi");
      await putDatabase(kv, "db2", "6432");
      await prints(first, "database db2:6432");
      await serves(firstPort, "Hi\n");

      // The second instance finds invalid settings, and starts from the fallback file of the first.
      const saved = join(options.cwd, "shop-fallback.json");
      await eventually("it is saved", () => readFileSync(saved, "utf8").includes(btoa("db2")) || undefined);
      await putDatabase(kv, "db3", "many");
      await prints(first, "shop/db/port");
      const second = startOn(secondPort);
      await prints(second, "database db2:6432");
      await eventually(
        "both instances campaign",
        async () => (await kv.count({ prefix: "locks/shop/", withLocks: true })) === 2 || undefined,
      );
      assert.not.match(second.stdout(), "running the job");

      await stopsCleanly(first);
      assert.is(await backendsOf(kv), `127.0.0.1:${secondPort}`);
      await prints(second, "running the job");
      await stopsCleanly(second);
      assert.is(await backendsOf(kv), "");
      assert.is(await kv.count({ prefix: "locks/", withLocks: true }), 0);

      // Without a cluster, an instance still uses its settings, and stops while it waits to register.
      const env = { SUNDIAL_SERVERS: `127.0.0.1:${closedPort}` };
      const alone = start([...command, "127.0.0.1", String(firstPort)], { ...options, env });
      await prints(alone, "database db2:6432");
      await serves(firstPort, "Hi\n");
      await stopsCleanly(alone);
    });
  });
}

test("the TypeScript programs compile in a strict project", async () => {
  const directory = nodeProject();
  for (const name of ["follow", "service"])
    writeFileSync(join(directory, `${name}.ts`), fileOfGuides(`${name}.mts`));
  assert.is(await compileProject(directory), "");
});

test("each command that is followed by its output prints that output", () =>
  withLocalServer(async ({ addresses }) => {
    const options = { cwd: scratchDirectory(), env: { PATH, SUNDIAL_SERVERS: addresses.join() } };
    writeFileSync(join(options.cwd, "shop.yaml"), fileOfGuides("shop.yaml"));
    const steps = [...BLOCKS.entries()].filter(
      ([at, { language }]) => language === "sh" && BLOCKS[at + 1]?.language === "text",
    );
    assert.ok(steps.length >= 2);
    for (const [at, { text }] of steps)
      assert.is(await succeed(["bash", "-ec", text], options), BLOCKS[at + 1]!.text);
  }));

/** Writes the guide's files, in which `home` replaces `/etc/nginx`, and an `nginx` command that uses them. */
function installNginx(home: string, port: number): void {
  const ownFile = (name: string): string => fileOfGuides(name).replaceAll("/etc/nginx", home);
  const site = ownFile("/etc/nginx/conf.d/shop.conf").replace("listen 8080", `listen 127.0.0.1:${port}`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (kind) => `${kind}_temp_path ${kind};`,
  );
  writeFileSync(
    join(home, "nginx.conf"),
    `pid pid; events {} http { access_log off; ${paths.join("\n")}\n${site} }`,
  );
  writeFileSync(join(home, "reload.sh"), ownFile("reload.sh"));
  const wrapper = `#!/bin/sh\nexec /usr/sbin/nginx -p "${home}" -c nginx.conf -e stderr "$@"\n`;
  writeFileSync(join(home, "nginx"), wrapper, { mode: 0o755 });
}

const RELOAD_LACK = NGINX_LACK ?? lackOf(isInstalled("jq", ["--version"]) ? [] : ["jq"]);

testThatNeeds(RELOAD_LACK, "nginx follows its backends, also after invalid values", async () => {
  await using backend = createServer((_, response) => response.end("from the backend"));
  await once(backend.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(backend.address() as AddressInfo).port}`;
  const [port] = (await freePorts(1)) as [number];
  const home = scratchDirectory();
  installNginx(home, port);
  const { text } = BLOCKS.find((block) => block.text.includes("-- sh reload.sh"))!;
  const commands = text.replace("127.0.0.1:8001", address).replace("kv_client watch", "exec $&");
  await withLocalServer(async ({ kv, addresses }) => {
    const options = { cwd: home, env: { PATH: `${home}:${PATH}`, SUNDIAL_SERVERS: addresses.join() } };
    const nginx = start([join(home, "nginx"), "-g", "daemon off;"], options);
    let watch: RunningProgram | undefined;
    try {
      await serves(port, "502 Bad Gateway");
      await eventually("nginx can be reloaded", () => existsSync(join(home, "pid")) || undefined);
      watch = start(["bash", "-ec", commands], options);
      await serves(port, "from the backend");
      for (const [value, complaint] of [
        [`${address} down`, "not an address"],
        ["127.0.0.1:99999", "test failed"],
      ] as const) {
        await kv.put("web/backends/second", value);
        await prints(watch, complaint);
      }
      await kv.put("web/backends/second", "no address");
      await prints(watch, "not an address: no address");
      assert.is(readFileSync(join(home, "backends.conf"), "utf8"), `server ${address};\n`);
      await kv.deleteRange({ prefix: "web/" });
      await serves(port, "502 Bad Gateway");
      await kv.put("web/backends/third", address);
      await serves(port, "from the backend");
    } finally {
      for (const program of [watch, nginx]) program?.process.kill("SIGTERM");
      await Promise.all([watch?.ended, nginx.ended]);
    }
  });
});

test.run();
