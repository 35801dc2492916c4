/** `nfsd-ts`, and the process in which it and the built library serve a local directory. */
import { chmodSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, type RunningProgram, run, start } from "../support/child-programs.ts";
import { eventually } from "../support/eventually.ts";
import { testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { NFSD, portOf } from "./exports.ts";
import { NfsCaller, sattr, statusOf } from "./support.ts";

const LACK = process.platform === "linux" ? undefined : "requires Linux";

function childrenOf({ process: { pid } }: RunningProgram): number[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean).map(Number);
}

async function asOwnUser<Result>(port: number, body: (nfs: NfsCaller) => Promise<Result>): Promise<Result> {
  const nfs = new NfsCaller(port, process.getuid!());
  return body(nfs).finally(() => nfs.connection.close());
}

testThatNeeds(LACK, "nfsd-ts is read-only by default, restarts its server, and keeps its port", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "hello"), "text");
  const reader = start([process.execPath, NFSD, directory]);
  const port = await portOf(reader);
  assert.match(reader.stdout(), /^mount -t nfs -o vers=3,\S+,ro 127\.0\.0\.1:\/ \/mnt\n$/);
  const file = await asOwnUser(port, (nfs) => nfs.at("hello"));
  assert.is(await asOwnUser(port, (nfs) => statusOf(nfs.put(file, "x"))), "ROFS");

  process.kill(childrenOf(reader)[0]!, "SIGKILL");
  await eventually("the loss is reported", () => /SIGKILL.*restarted/.exec(reader.stderr()) ?? undefined);
  assert.is(await eventually("the server is back", () => asOwnUser(port, (nfs) => nfs.text(file))), "text");
  const busy = await run([process.execPath, NFSD, directory, `--port=${port}`]);
  assert.equal([busy.code, /address already in use/.test(busy.stderr)], [3, true]);
  reader.process.kill("SIGTERM");
  assert.is((await reader.ended).code, 0);

  const writer = start([process.execPath, NFSD, directory, "--writable"]);
  assert.is(await portOf(writer), port);
  await asOwnUser(port, async (nfs) => {
    const dir = await nfs.root();
    await nfs.file(dir, "new", "more", 0o666);
    assert.is(await statusOf(nfs.rename({ from: { dir, name: "new" }, to: { dir, name: "hello" } })), "OK");
    const change = { object: await nfs.at("hello"), newAttributes: sattr({ size: 2n }), guard: null };
    assert.is(await statusOf(nfs.setattr(change)), "OK");
  });
  assert.is(readFileSync(join(directory, "hello"), "utf8"), "mo");
  assert.is(statSync(join(directory, "hello")).mode & 0o777, 0o666);
  // The server shares the program's standard error, so `ended` also waits for the server to end.
  writer.process.kill("SIGKILL");
  await writer.ended;
});

/** Runs `body` while a server runs. */
async function withServer<Result>(
  server: RunningProgram,
  body: (port: number) => Promise<Result>,
): Promise<Result> {
  try {
    return await body(await portOf(server));
  } finally {
    server.process.kill("SIGKILL");
    await server.ended;
  }
}

testThatNeeds(LACK, "a server that cannot restart keeps trying", async () => {
  const directory = scratchDirectory();
  const server = start([process.execPath, NFSD, directory, "--port=0"]);
  await withServer(server, async (port) => {
    rmSync(directory, { recursive: true });
    process.kill(childrenOf(server)[0]!, "SIGKILL");
    await eventually("the restart fails", () => /no such file/.exec(server.stderr()) ?? undefined);
    mkdirSync(directory);
    await eventually("the server is back", () => asOwnUser(port, (nfs) => nfs.root()));
  });
});

testThatNeeds(LACK, "the server starts in the environment of node --watch", async () => {
  const env = { WATCH_REPORT_DEPENDENCIES: "1" };
  const server = start([process.execPath, NFSD, scratchDirectory(), "--port=0"], { env });
  await withServer(server, (port) => asOwnUser(port, (nfs) => nfs.root()));
});

testThatNeeds(
  LACK,
  "the default port survives a change of the link's target, and its loss is reported",
  async () => {
    const link = join(scratchDirectory(), "current");
    const command = [process.execPath, NFSD, link];
    symlinkSync(scratchDirectory(), link);
    await withServer(start(command), async (port) => {
      rmSync(link);
      symlinkSync(scratchDirectory(), link);
      const second = start(command);
      await withServer(second, async () => {});
      assert.match(second.stderr(), `port ${port} is in use`);
    });
  },
);

testThatNeeds(
  LACK ?? (process.getuid!() === 0 ? undefined : "requires root"),
  "the server of mountNfs loses root when the program gives it up, and keeps its handles",
  async () => {
    const directory = scratchDirectory();
    for (const path of [directory, dirname(directory)]) chmodSync(path, 0o755);
    writeFileSync(join(directory, "public"), "text", { mode: 0o644 });
    writeFileSync(join(directory, "private"), "secret", { mode: 0o600 });
    const program = `
      import fs from "node:fs/promises";
      import { fromPromises, mountNfs } from ${JSON.stringify(join(ROOT, "dist/nfs/index.js"))};
      // Without a mount program, the server runs and nothing is mounted.
      process.env.PATH = "/nonexistent";
      process.on("SIGUSR2", () => process.setuid(65534));
      const files = await fromPromises(fs, process.argv[1]);
      console.log((await mountNfs(files, process.argv[2], { port: 0, squash: "none" })).command);`;
    const server = start([
      process.execPath,
      "--input-type=module",
      "-e",
      program,
      directory,
      scratchDirectory(),
    ]);
    await withServer(server, async (port) => {
      const open = await asOwnUser(port, (nfs) => nfs.at("public"));
      const closed = await asOwnUser(port, (nfs) => nfs.at("private"));
      const readClosed = () =>
        asOwnUser(port, (nfs) => statusOf(nfs.read({ file: closed, offset: 0n, count: 6 })));
      assert.is(await readClosed(), "OK");
      const [child] = childrenOf(server);
      assert.ok(child);
      server.process.kill("SIGUSR2");
      await eventually("the child has ended", () => !childrenOf(server).includes(child) || undefined);
      assert.is(
        await eventually("the server is back", () => asOwnUser(port, (nfs) => nfs.text(open))),
        "text",
      );
      assert.is(await readClosed(), "ACCES");
    });
  },
);

test("nfsd-ts explains wrong arguments", async () => {
  for (const [args, code, message] of [
    [[".", "--host", "0.0.0.0"], 2, /requires --allow/],
    [[".", "--allow", "10.0.0.0/33"], 2, /IP address or a network/],
    [[join(ROOT, "package.json")], 1, /not a directory/],
  ] as const) {
    const { code: given, stderr } = await run([process.execPath, NFSD, ...args]);
    assert.is(given, code);
    assert.match(stderr, message);
  }
});

/** Without a PATH, `mountNfs` finds no mount(8), and only serves. The program then blocks its thread for good. */
const BLOCKED_PROGRAM = `
const { fromPromises, mountNfs, serveDirectory } = require("sundial-kv/nfs");
const fs = require("node:fs");
const [directory, point] = process.argv.slice(1);
process.env.PATH = "";
(async () => {
  const files = await fromPromises(fs.promises, directory);
  const refusal = await mountNfs(files, point, { readOnly: true }).catch(String);
  const mount = await mountNfs(files, point);
  const server = await serveDirectory(directory, { admit: () => false });
  fs.writeSync(1, JSON.stringify({ refusal, ports: [mount.port, server.port] }));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
})();`;

testThatNeeds(LACK, "mountNfs and serveDirectory respond while the program is blocked", async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "hello"), "text");
  const command = [
    process.execPath,
    "--input-type=commonjs",
    "-e",
    BLOCKED_PROGRAM,
    directory,
    scratchDirectory(),
  ];
  const program = start(command, { cwd: ROOT });
  try {
    const { refusal, ports } = await eventually("the servers run", () => JSON.parse(program.stdout()));
    assert.match(refusal, "unknown option readOnly");
    for (const port of ports)
      assert.is(await asOwnUser(port, async (nfs) => nfs.text(await nfs.at("hello"))), "text");
  } finally {
    program.process.kill("SIGKILL");
    await program.ended;
  }
});

testThatNeeds(LACK, "the server's process ignores the signals that are meant for its program", async () => {
  const server = start([process.execPath, NFSD, scratchDirectory(), "--port=0"]);
  await withServer(server, async (port) => {
    const children = childrenOf(server);
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"]) process.kill(children[0]!, signal);
    await asOwnUser(port, (nfs) => nfs.root());
    assert.equal(childrenOf(server), children);
  });
});

test.run();
