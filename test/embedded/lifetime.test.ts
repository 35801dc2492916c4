// test-limit-ms: 300000
import { readdirSync, readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT } from "../support/child-programs.ts";
import { eventually } from "../support/eventually.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { filesUnder, importsOf } from "../support/source-files.ts";
import { runApplication, runCycles, startApplication } from "./application.ts";

/** In a container without an init process, an orphan that has ended remains a zombie. */
function hasEnded(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return process.platform === "linux" && /^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return true;
  }
}

test("close releases every process, descriptor, file and timer", async () => {
  await runCycles(3, 1);
});

test("a server works while its application is blocked, prints nothing, and adds no signal handlers", async () => {
  const output = await runApplication(`
    import { execFileSync } from "node:child_process";
    const events = process.eventNames();
    process.env.NODE_OPTIONS = "--require=./loader-of-the-application.cjs";
    process.env.SUNDIAL_CERTS = "certificates-of-the-application";
    const server = await startServer();
    assert.deepEqual(process.eventNames(), events);
    const kv = server.client({ timeoutMs: 60_000 });
    await kv.put("a", "b");
    const put = [${JSON.stringify(KV_CLIENT)}, "--server", server.address, "put", "a", "c"];
    execFileSync(process.execPath, put, { env: { HOME: process.cwd() }, stdio: "pipe" });
    assert.equal((await kv.get("a")).value.toString(), "c");
    await server.close();
    assert.ok(fs.existsSync("kv_data/server-1/identity.json"));
  `);
  assert.is(output, "");
});

test("when the application is killed, its servers end and delete only temporary data", async () => {
  const temporaryDirectory = scratchDirectory();
  const source = `
    const cluster = await startCluster({ size: 2 });
    const server = await startServer({ dataDir: process.env.TMPDIR + "/durable" });
    fs.writeSync(1, JSON.stringify([server, ...cluster.servers].map(({ pid }) => pid)));
    process.kill(process.pid, "SIGKILL");
  `;
  const { stdout, stderr, signal } = await startApplication(source, temporaryDirectory).ended;
  assert.is(signal, "SIGKILL", stderr);
  const pids: number[] = JSON.parse(stdout);
  assert.ok(pids.every(Number.isInteger));
  await eventually("the end of the servers", () => pids.every(hasEnded) || undefined);
  assert.equal(readdirSync(temporaryDirectory), ["durable"]);
});

test("the client imports no server code", () => {
  const graph = new Map(filesUnder("src").map((file) => [file.path, importsOf(file)]));
  const reached = new Set(["src/kv/index.ts"]);
  for (const path of reached) for (const target of graph.get(path) ?? []) reached.add(target);
  assert.ok(reached.has("src/kv/client/kv-client.ts"));
  const serverCode = /^src\/(server|cli|kv\/(server|service|node|front|etcd|store\/lmdb))\//;
  assert.equal(
    [...reached].filter((path) => serverCode.test(path)),
    [],
  );
});

test.run();
