// test-limit-ms: 300000
/** Runs the manual's commands that move a prefix to a second cluster, and checks what stays behind. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { certificates, type KvClient } from "../../../src/kv/index.ts";
import { commandsUnder } from "../../support/manual.ts";
import { type RealCluster, withServers } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Shell } from "../../support/shell.ts";

const [COPY, DELETE] = commandsUnder("Moving a prefix", "operations/capacity.md") as [string, string];
const PATIENCE_MS = 100_000;
const TTL_MS = 600_000;

const directory = scratchDirectory();
const shell = new Shell(directory);
test.after(() => shell.end("KILL"));

async function run(commands: string, exitCode = 0): Promise<void> {
  await shell.run(`${commands}\nexit_code=$?`, PATIENCE_MS);
  assert.is(await shell.run("echo $exit_code"), `${exitCode}\n`, shell.stderr);
}

/** Starts a server with TLS, which permissions need, and saves it as a context. */
async function startAs(context: string, cluster: RealCluster): Promise<KvClient> {
  const server = cluster.server(1);
  server.flags = [...server.flags, `--certs=${join(directory, "certs", "localhost")}`];
  server.certs = join(directory, "certs", "ann");
  server.start();
  await cluster.leader();
  await run(
    `kv_client context set ${context} --server ${cluster.addresses} --certs ${server.certs} --timeout 60s`,
  );
  return cluster.client({ transport: certificates(server.certs) });
}

async function contents(kv: KvClient): Promise<string[]> {
  return (await kv.range({ prefix: "" })).pairs.map(({ key, value }) => `${key}=${value}`);
}

async function versionsOf(kv: KvClient, key: string): Promise<string[]> {
  const values: string[] = [];
  for await (const { changes } of kv.history(key)) values.push(...changes.map(({ value }) => `${value}`));
  return values;
}

async function enqueue(kv: KvClient): Promise<string> {
  const { results } = await kv.txn().putNumbered("jobs/queue/", "task").commit();
  return `${results[0]}`;
}

async function move(source: KvClient, target: KvClient): Promise<void> {
  await run("kv_client --context old access grant user:ann admin user:bob read jobs/");
  await source.put("other", "stays");
  await source.put("jobs/state", "first");
  await source.put("jobs/state", "second");
  await source.put("jobs/worker", "alive", { ttlMs: TTL_MS });
  const queued = await enqueue(source);
  const oldLock = await source.lock("jobs/lock", { ttlMs: TTL_MS });

  await run(COPY);
  assert.equal(await contents(target), [`${queued}=task`, "jobs/state=second"]);
  assert.equal(await versionsOf(source, "jobs/state"), ["second", "first"]);
  assert.equal(await versionsOf(target, "jobs/state"), ["second"]);
  await run("kv_client --context old access test user:bob write jobs/state", 1);
  await run("kv_client --context new access test user:bob write jobs/state");
  assert.ok((await enqueue(target)) < queued, "a new numbered key sorts before the copied key");
  const newLock = await target.lock("jobs/lock", { ttlMs: TTL_MS });
  assert.ok(oldLock.isHeld && newLock.isHeld, "each cluster has a holder");
  assert.ok(newLock.ticket < oldLock.ticket, "the fencing token has decreased");
  await Promise.all([oldLock.release(), newLock.release()]);

  await source.put("jobs/late", "missed");
  await run(COPY.trimEnd().split("\n").at(-1)!, 1);
  assert.ok(await source.get("jobs/late"), "the comparison changes nothing");

  const moved = await contents(target);
  await run(DELETE);
  assert.equal(await contents(source), ["other=stays"]);
  assert.equal(await contents(target), moved);
}

test("a prefix moves without its history, permissions, leases and order of fencing tokens", async () => {
  await run("export SUNDIAL_CONFIG=$PWD/contexts.json");
  await run("kv_client cert ca && kv_client cert server localhost 127.0.0.1 && kv_client cert client ann");
  await withServers({ size: 1 }, (first) =>
    withServers({ size: 1 }, async (second) =>
      move(await startAs("old", first), await startAs("new", second)),
    ),
  );
});

test.run();
