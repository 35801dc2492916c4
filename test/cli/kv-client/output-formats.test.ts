/** What each command prints for `--output json` and `--output table`. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { decodeHeader, HEADER_BYTES } from "../../../src/kv/snapshot-file/header.ts";
import { withEnvironment } from "../../support/environment.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient, type Servers } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

async function printed(servers: Servers, ...args: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runKvClient(servers, args);
  assert.is(exitCode, 0, stderr);
  return stdout;
}

async function json(servers: Servers, ...args: readonly string[]) {
  return JSON.parse(await printed(servers, "--output=json", ...args));
}

/** Returns the rows of a command's table, each as an object that maps the titles to the cells. */
async function table(servers: Servers, ...args: readonly string[]): Promise<Record<string, string>[]> {
  const lines = (await printed(servers, "--output=table", ...args)).trimEnd().split("\n");
  const [titles, ...rows] = lines.map((line) => line.trim().split(/ {2,}/));
  return rows.map((cells) => Object.fromEntries(cells.map((cell, at) => [titles![at], cell])));
}

test("the commands for keys print tables", () =>
  withLocalServer(async (server) => {
    await server.kv.put("a/1", "one");
    assert.equal(await table(server, "incr", "a/2", "7"), [{ KEY: "a/2", NUMBER: "7", REVISION: "2" }]);
    assert.equal(await table(server, "count", "--prefix=a/"), [{ KEYS: "2" }]);
    assert.is(
      await printed(server, "--output=table", "cp", "--prefix", "a/", "b/", "--dry-run"),
      "put\tb/1\nput\tb/2\nWRITTEN  UNCHANGED  DELETED\n      2          0        0\n",
    );
    const copied = await table(server, "cp", "--prefix", "a/", "b/");
    const { modRevision } = (await server.kv.get("b/2"))!;
    assert.equal(copied, [{ KEYS: "2", REVISION: String(modRevision) }]);
    assert.equal(await table(server, "del", "--prefix=a/"), [
      { DELETED: "2", TRANSACTIONS: "1", REVISION: String(modRevision + 2) },
    ]);
    assert.equal(await table(server, "compact", "2"), [{ OLDEST: "2" }]);
  }));

test("edit reports whether it changed the value", () =>
  withLocalServer((server) =>
    withEnvironment({ VISUAL: "echo new >", TMPDIR: scratchDirectory() }, async () => {
      assert.equal(await json(server, "edit", "k"), { status: "OK", changed: true, revision: 1 });
      assert.equal(await json(server, "edit", "k"), { status: "OK", changed: false });
      assert.equal(await table(server, "edit", "k"), [{ RESULT: "not changed" }]);
    }),
  ));

test("the commands for leases print tables and JSON", () =>
  withLocalServer(async (server) => {
    const [granted] = await table(server, "lease", "grant", "600s");
    const id = granted!["LEASE"]!;
    assert.equal(granted, { LEASE: id, TIME: "600s" });
    await printed(server, "put", "k", "v", `--lease=${id}`);

    const [{ TTL, ...ofKey } = {}] = await table(server, "ttl", "k");
    assert.equal(ofKey, { KEY: "k", LEASE: id });
    assert.match(TTL!, /^\d/);
    const [{ LEFT, ...row } = {}] = await table(server, "lease", "list");
    assert.equal(row, { LEASE: id, TIME: "600s", KEYS: "1" });
    assert.match(LEFT!, /^[\d.]+s$/);
    const { leases } = await json(server, "lease", "list");
    assert.equal(leases, [{ id, ttlMs: 600_000, leftMs: leases[0].leftMs, keys: 1 }]);
    assert.ok(leases[0].leftMs > 0);

    assert.equal(await json(server, "lease", "revoke", id), { id, deleted: 1 });
    const unused = (await json(server, "lease", "grant", "600s")).id;
    assert.equal(await table(server, "lease", "revoke", unused), [{ LEASE: unused, DELETED: "0" }]);
  }));

test("snapshot save and status print the facts of the file", () =>
  withLocalServer(async (server) => {
    await server.kv.put("k", "1");
    await server.kv.put("k", "2");
    const FILE = join(scratchDirectory(), "backup");
    const saved = await table(server, "snapshot", "save", FILE);
    const bytes = readFileSync(FILE);
    const HASH = bytes.subarray(-32).toString("hex");
    assert.equal(saved, [{ FILE, REVISION: "2", KEYS: "1", BYTES: String(bytes.length), HASH }]);

    const { cluster, appliedTerm: term, appliedIndex: index } = decodeHeader(bytes.subarray(0, HEADER_BYTES));
    const args = ["snapshot", "status", FILE, "--log-position"];
    assert.equal(await json(server, ...args), { cluster, term, index });
    assert.equal(await table(server, ...args), [
      { CLUSTER: `${cluster}`, TERM: `${term}`, INDEX: `${index}` },
    ]);
  }));

test("member add prints the members as a table, and move-leader prints the new leader", async () => {
  const cluster = new FakeCluster();
  const members = await table(cluster, "member", "add", "localhost:9004");
  assert.equal(
    members.map(({ SERVER, ADDRESS }) => `${SERVER} ${ADDRESS}`),
    ["1 localhost:9001", "2 localhost:9002", "3 localhost:9003", "4 localhost:9004"],
  );
  assert.equal(await json(cluster, "move-leader", "2"), { status: "OK", leader: 2 });
  assert.equal(await table(cluster, "move-leader", "3"), [{ LEADER: "3" }]);
});

test("access prints JSON, and prints a change as text if a table is asked for", async () => {
  const cluster = new FakeCluster(1);
  const grant = ["access", "grant", "user:root", "admin"];
  const text = await printed(new FakeCluster(1), "--output=table", ...grant);
  assert.match(text, /^user:root may admin.*\n$/);
  assert.equal(await json(cluster, ...grant), { done: text.trimEnd() });
  await printed(cluster, "access", "deny", "group:guests", "read,write", "a/");
  const rights: { who: string }[] = await json(cluster, "access", "list");
  assert.equal(
    rights.find(({ who }) => who === "group:guests"),
    { who: "group:guests", denied: true, may: ["read", "write"], start: "a/", end: "a0" },
  );
});

test("cert ca prints its files as a table, and cert revoke prints the serial numbers as JSON", async () => {
  const cluster = new FakeCluster(1);
  const directory = scratchDirectory();
  const created = await table(cluster, "cert", "ca", `--certs=${directory}`);
  const { validTo } = new X509Certificate(readFileSync(join(directory, "ca.crt")));
  const UNTIL = new Date(validTo).toISOString().slice(0, 10);
  assert.equal(created, [{ DIRECTORY: directory, FILES: "ca.crt, ca.key", UNTIL }]);
  const revoke = ["cert", "revoke", "--serial", "ab12"];
  assert.equal(await json(cluster, ...revoke), { serials: ["AB12"], revoked: true });
  assert.equal(await json(cluster, ...revoke, "--undo"), { serials: ["AB12"], revoked: false });
});

test("bench prints its figures as a table", async () => {
  const [row] = await table(new FakeCluster(1), "bench", "put", "--total=10", "--clients=2");
  const { "OPS/S": rate, P50, P90, P99, MAX, ...rest } = row!;
  assert.equal(rest, { OPERATION: "put", CLIENTS: "2", ERRORS: "0" });
  assert.match(rate!, /^\d+$/);
  for (const latency of [P50, P90, P99, MAX]) assert.match(latency!, /^\d+\.\d+ ms$/);
});

test.run();
