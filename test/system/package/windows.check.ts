/** The packed file on Node.js for Windows, under Wine, with a server on Linux. Needs wine and micromamba. */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { installedProject, outputOf } from "../../support/installed-package.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { checkStoreExamples, checkToolkitExample, EMBEDDED_PROGRAM } from "./readme-examples.ts";
import { NODE, prepareWine, startWindows, stopWine, type WindowsProgram, windowsOutputOf } from "./wine.ts";

const BIN = "node_modules/sundial-kv/bin";
const PATIENCE_MS = 120_000;

/** Starts a detached grandchild through a child that exits at once, so that nothing links it to the command. */
const JOB = `
  const { spawn } = require("node:child_process");
  const { writeFileSync } = require("node:fs");
  const [, file, role] = process.argv;
  const next = { command: "child", child: "orphan", leave: "child" }[role];
  if (next) spawn(process.execPath, [file, next], { detached: true, stdio: "ignore" }).unref();
  writeFileSync(role + ".pids", JSON.stringify([process.pid, process.ppid]));
  if (role === "command" || role === "orphan") setTimeout(() => {}, 600_000);
`;

const node = (...args: string[]): Promise<string> => windowsOutputOf([NODE, ...args], { cwd });
const clientCommand = (): string[] => [NODE, `${BIN}/kv_client`, `--server=${address}`, "--timeout=60s"];
const client = (...args: string[]): Promise<string> =>
  windowsOutputOf([...clientCommand(), ...args], { cwd });
const waitFor = <T>(what: string, ask: () => T): Promise<T> =>
  eventually(what, () => ask() || undefined, PATIENCE_MS);

const pidsOf = (role: string): Promise<number[]> =>
  waitFor(`the ${role} starts`, () => JSON.parse(readFileSync(join(cwd, `${role}.pids`), "utf8")));

async function isRunning(pid: number): Promise<boolean> {
  const probe = `try { process.kill(${pid}, 0); console.log("yes") } catch { console.log("no") }`;
  return (await node("--eval", probe)) === "yes\n";
}

function startJob(args: readonly string[], role = "command"): WindowsProgram {
  for (const name of readdirSync(cwd)) if (name.endsWith(".pids")) rmSync(join(cwd, name));
  return startWindows([...clientCommand(), ...args, "--", "node", "job.cjs", role], { cwd });
}

/** Runs a job, ends its lock in some way, and checks that none of its processes is left. */
async function checkJobEnds(
  args: readonly string[],
  end: (holder: WindowsProgram, holderPid: number) => Promise<unknown> | unknown,
): Promise<WindowsProgram> {
  const holder = startJob(args);
  const [command, holderPid] = await pidsOf("command");
  const [orphan] = await pidsOf("orphan");
  assert.ok(await isRunning(orphan!));
  await end(holder, holderPid!);
  for (const pid of [command!, orphan!])
    await eventually(`process ${pid} ends`, async () => !(await isRunning(pid)) || undefined, PATIENCE_MS);
  return holder;
}

// Set up outside `test.before`, whose errors uvu does not print.
await prepareWine();
// Install with the npm of this machine. Wine 8 lacks the TCP keepalive options that npm's connections need.
const cwd = await installedProject(["koffi@3.5.1", "--os=win32", "--cpu=x64", "--ignore-scripts"]);
writeFileSync(join(cwd, "job.cjs"), JOB);
const cluster = await RealCluster.start({ size: 1 });
const [address] = cluster.addresses;

test.after(async () => {
  await stopWine();
  await cluster.stop();
});

test("kv_client puts and gets a key", async () => {
  assert.match(await client("put", "mykey", "Hello World"), /^OK/);
  assert.is(await client("get", "mykey"), "Hello World\n");
});

test("kv_server, npm start and sundial-kv/server exit at once, and name WSL", async () => {
  writeFileSync(join(cwd, "embedded.mjs"), EMBEDDED_PROGRAM);
  const server = [`${BIN}/kv_server`, "--id=1", `--port=${await freePorts(1)}`];
  for (const args of [server, ["node_modules/sundial-kv/dist/cli/npm-start.js"], ["embedded.mjs"]]) {
    const { exitCode, output } = startWindows([NODE, ...args], { cwd });
    assert.is.not(await exitCode, 0);
    assert.match(output(), /cannot store data on Windows.*WSL/, output());
  }
  assert.not.ok(existsSync(join(cwd, "kv_data")));
});

test("kv_client writes exports, backups, certificates and contexts, and edits a key", async () => {
  for (let time = 0; time < 2; time++) await client("export", "keys.jsonl");
  assert.match(readFileSync(join(cwd, "keys.jsonl"), "utf8"), "Hello World");
  await client("import", "keys.jsonl");
  await client("snapshot", "save", "one.snapshot");
  await client("snapshot", "backup", "backups");
  assert.ok(readdirSync(join(cwd, "backups")).length > 0);
  await client("cert", "ca");
  assert.not.match(await client("cert", "client", "ann"), "chmod");
  const env = { SUNDIAL_CONFIG: "contexts.json", EDITOR: "node editor.cjs" };
  await windowsOutputOf([...clientCommand(), "context", "set", "local"], { cwd, env });
  assert.ok(existsSync(join(cwd, "contexts.json")));
  writeFileSync(join(cwd, "editor.cjs"), 'require("node:fs").writeFileSync(process.argv[2], "edited");');
  await windowsOutputOf([...clientCommand(), "edit", "note"], { cwd, env });
  assert.is(await client("get", "note"), "edited\n");
});

test("a directory export keeps the keys that it excluded or that Windows cannot name", async () => {
  const keys = ["App/x", "app/y", "b?c", "nul", "secrets/db", "z"].map((name) => `tree/${name}`);
  for (const key of keys) await client("put", key, "value");
  const exported = client("export", "--prefix=tree/", "--dir=tree", "--exclude=secrets");
  assert.match(await exported.catch(String), /not valid file paths.*app\/y.*b\?c.*nul/);
  assert.equal(readdirSync(join(cwd, "tree/App")), ["x"]);
  await client("import", "tree", "--prefix=tree/", "--delete-others").catch(() => {});
  for (const key of keys) assert.is(await client("get", key), "value\n", key);
});

test("a batch file as a job is refused with advice", async () => {
  writeFileSync(join(cwd, "job.cmd"), "@echo ran\r\n");
  assert.match(await client("lock", "locks/batch", "--", "job.cmd").catch(String), "put cmd /c before");
  assert.match(await client("lock", "locks/batch", "--", "cmd", "/c", "job.cmd"), "ran");
});

test("a job and its orphans are killed when the lock is deleted", async () => {
  const holder = await checkJobEnds(["lock", "locks/a"], () =>
    client("del", "--prefix", "locks/a/", "--with-locks"),
  );
  assert.is(await holder.exitCode, 5);
});

test("a leader's job and its orphans are killed when kv_client is killed", () =>
  checkJobEnds(["elect", "locks/b", "me"], (_, pid) => node("--eval", `process.kill(${pid})`)).then(
    () => {},
  ));

test("a job and its orphans are killed when kv_client is suspended until the lock expires", async () => {
  const holder = await checkJobEnds(["lock", "locks/c"], ({ pid }) => process.kill(pid, "SIGSTOP"));
  process.kill(holder.pid, "SIGCONT");
  assert.is(await holder.exitCode, 5);
});

test("--leave-background lets a background process outlive kv_client", async () => {
  const holder = startJob(["lock", "locks/d", "--leave-background"], "leave");
  assert.is(await holder.exitCode, 0);
  const [orphan] = await pidsOf("orphan");
  assert.ok(await isRunning(orphan!));
  await node("--eval", `process.kill(${orphan})`);
});

test("without koffi, a job under a lock is refused, and other jobs run", async () => {
  const koffi = join(cwd, "node_modules/koffi");
  renameSync(koffi, `${koffi}.away`);
  try {
    const holder = startJob(["lock", "locks/e"]);
    assert.is(await holder.exitCode, 2);
    assert.match(holder.output(), "install the package koffi");
    assert.not.ok(existsSync(join(cwd, "command.pids")));
    assert.match(await client("put", "up", "1", "--ttl=30s", "--", "node", "--print", "6 * 7"), "42");
  } finally {
    renameSync(`${koffi}.away`, koffi);
  }
});

test("the README's examples work", async () => {
  const runScript = async (file: string): Promise<string> => {
    const sources = readdirSync(cwd).filter((name) => name.endsWith(".mts"));
    const esbuild = join(ROOT, "node_modules/.bin/esbuild");
    await outputOf([esbuild, ...sources, "--outdir=.", "--out-extension:.js=.mjs"], { cwd });
    // The output includes standard error, where `serveRpc` warns that Windows has no rpcbind.
    return node("--disable-warning=SUNDIAL_RPCBIND", file.replace(".mts", ".mjs"));
  };
  await checkToolkitExample(cwd, "sundial-kv", (...args) => node(`${BIN}/rpcgen-ts`, ...args), runScript);
  await checkStoreExamples(cwd, "sundial-kv", runScript);
});

test("the Python client reads, writes and locks", async () => {
  const program = [
    "import sundial",
    `with sundial.Client(["${address}"]) as kv, kv.lock("locks/python"):`,
    '    kv.put("language", "Python")',
    '    print(kv.get("language").value.decode())',
  ];
  writeFileSync(join(cwd, "client.py"), program.join("\n"));
  const env = { PYTHONPATH: "node_modules/sundial-kv/clients/python" };
  // Let cmd open the standard streams, because Python rejects those that Wine inherits from Linux.
  await startWindows(["cmd", "/c", "python client.py <nul >python.out 2>&1"], { cwd, env }).exitCode;
  assert.is(readFileSync(join(cwd, "python.out"), "utf8"), "Python\r\n");
});

test.run();
