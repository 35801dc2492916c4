// test-budget-s: 20

/** What `--audit` says of real calls, and where it can say it. */
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvClient } from "../../../src/kv/index.ts";
import { KV_SERVER, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

// biome-ignore lint/suspicious/noExplicitAny: lines of JSON
type Line = any;

const lineIn = (path: string, isIt: (line: Line) => boolean): Promise<Line> =>
  eventually("a line", () =>
    readFileSync(path, "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line))
      .find(isIt),
  );

const changesOf = ({ changes }: Line): string[] =>
  changes.map(({ kind, key, keyBase64 }: Line) => `${kind} ${key ?? keyBase64}`);

async function saysWhatWasWritten(kv: KvClient, path: string): Promise<void> {
  const lineOf = ({ revision }: { revision: number }) => lineIn(path, (line) => line.revision === revision);
  assert.equal(changesOf(await lineOf(await kv.put("a/1", ""))), ["put a/1"]);
  assert.equal(changesOf(await lineOf(await kv.put(Buffer.of(255), ""))), ["put /w=="]);
  const branched = await lineOf(
    await kv.txn().if("a/1").isMissing().put("never", "").else().put("a/2", "").delete("none").commit(),
  );
  assert.equal(
    [branched.branch, branched.writes, changesOf(branched)],
    [1, ['"a/2"', '"none"'], ["put a/2"]],
  );
  assert.equal(changesOf(await lineOf(await kv.txn().deleteRange({ prefix: "a/" }).commit())), [
    "delete a/1",
    "delete a/2",
  ]);
  const lease = await kv.leases.grant(60_000);
  for (const key of ["b", "c"]) await kv.put(key, "", { lease });
  await lease.end();
  const revoked = await lineIn(path, ({ procedure }) => procedure === "KV_LEASE_REVOKE");
  assert.equal([revoked.leases, changesOf(revoked)], [[lease.id], ["delete b", "delete c"]]);
}

test("the audit of a follower names the keys that were written; the leader's those that expired; and more", () => {
  const path = join(scratchDirectory(), "audit");
  return withCluster({ flags: [`--audit=${path}`] }, async (cluster) => {
    const kv = cluster.client({ servers: [cluster.others(await cluster.leader())[0]!.address] });
    await saysWhatWasWritten(kv, path);
    await kv.put("brief", "", { ttlMs: 2_000 });
    assert.equal(changesOf(await lineIn(path, ({ expired }) => expired)), ["delete brief"]);
    renameSync(path, `${path}.1`);
    await cluster.kvClient("settings", "quota=1GiB", "history-size=none");
    assert.equal((await lineIn(path, ({ settings }) => settings)).settings, {
      quota: 2 ** 30,
      "history-size": null,
    });
    await cluster.kvClient("snapshot", "save", join(scratchDirectory(), "backup"));
    assert.ok((await lineIn(path, ({ procedure }) => procedure === "KV_SNAPSHOT_OPEN")).revision > 0);
  });
});

testWithEtcd("a gateway's audit log names the keys that were written", {}, async (etcd) => {
  const path = join(scratchDirectory(), "audit");
  await saysWhatWasWritten((await etcd.gateway([`--audit=${path}`])).kv, path);
});

async function alone(audit: string, ...more: string[]) {
  const port = (await freePorts(1))[0]!;
  const flags = ["--id=1", `--port=${port}`, `--data-dir=${scratchDirectory()}`, `--audit=${audit}`];
  return {
    server: start([process.execPath, KV_SERVER, ...flags, ...more]),
    kv: new KvClient({ servers: [`localhost:${port}`], timeoutMs: 60_000 }),
  };
}

test("standard output takes the lines where it is a socket, as here and under systemd", async () => {
  const { server, kv } = await alone("/dev/stdout");
  await kv.put("key", "").finally(() => kv.close());
  server.process.kill("SIGTERM");
  // A try that reaches the server while it starts is refused, and has a line of its own.
  const lines = (await server.ended).stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.equal(changesOf(lines.find(({ outcome }) => outcome === "OK")), ["put key"]);
});

test("a pipe that nobody reads holds up neither writes nor the shutdown", async () => {
  const path = join(scratchDirectory(), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const { server, kv } = await alone(path);
  for (let at = 0; at < 50; at++) await kv.put("k".repeat(4_000), "");
  kv.close();
  server.process.kill("SIGTERM");
  const { code, stderr } = await server.ended;
  closeSync(reader);
  assert.is(code, 0);
  assert.match(stderr, "audit lines are being dropped");
});

test("a metric counts the lines that are dropped", async () => {
  const path = join(scratchDirectory(), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const http = `127.0.0.1:${(await freePorts(1))[0]}`;
  const { server, kv } = await alone(path, `--http=${http}`);
  await eventually("lines are dropped", async () => {
    // The audit log escapes these bytes, so few writes fill its buffer.
    await Promise.all(Array.from({ length: 100 }, () => kv.put(Buffer.alloc(4_000, 1), "")));
    const metrics = await (await fetch(`http://${http}/metrics`)).text();
    return /^sundial_audit_lines_dropped_total [1-9]/m.test(metrics) || undefined;
  });
  kv.close();
  server.process.kill("SIGTERM");
  await server.ended;
  closeSync(reader);
});

test.run();
