// test-limit-ms: 300000
// test-budget-s: 30
/** What is left after a disaster, and what becomes of the numbers that programs have kept. */

import { readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type KvClient, KvRefusedError } from "../../../src/kv/index.ts";
import { KV_SERVER, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";

async function save(cluster: RealCluster, name: string): Promise<string> {
  const path = join(cluster.directory, name);
  const { code, stderr } = await cluster.kvClient("snapshot", "save", path);
  assert.is(code, 0, stderr);
  return path;
}

async function restore(cluster: RealCluster, ...flags: string[]): Promise<KvClient> {
  await Promise.all(cluster.running.map((server) => server.kill("SIGKILL")));
  for (const server of cluster.servers) {
    rmSync(server.dataDir, { recursive: true });
    server.flags = [...server.flags.filter((flag) => !/^--(restore|keep)/.test(flag)), ...flags];
    server.start();
  }
  await cluster.leader();
  return cluster.client();
}

/** The numbers that leave the store. */
async function numbers(kv: KvClient): Promise<number[]> {
  const { results } = await kv.txn().putNumbered("queue/", "job").commit();
  const ticket = await kv.withLock("lock", async (lock) => lock.ticket);
  return [
    Number.parseInt(results[0].toString().slice("queue/".length), 16),
    ticket,
    (await kv.put("key", "new")).revision,
  ];
}

async function codeOf(call: Promise<unknown>): Promise<string> {
  return (await failureOfClass(KvRefusedError, call)).code;
}

test("revisions, tickets and numbered keys never go back, also when one file is restored twice", () =>
  withCluster({ size: 1 }, async (cluster) => {
    let kv = cluster.client();
    const { revision: saved } = await kv.put("key", "saved");
    const file = await save(cluster, "backup");
    let before = await numbers(kv);
    for (let times = 0; times < 2; times++) {
      const lost = before[2]!;
      const { position } = (await kv.watchBatches().next()).value!;
      kv = await restore(cluster, `--restore=${file}`);
      const after = await numbers(kv);
      assert.ok(Math.min(...after) > Math.max(...before), `${after} after ${before}`);
      assert.is(await codeOf(kv.watch({ after: position }).next()), "OTHER_CLUSTER");
      assert.is(await codeOf(kv.watch({ from: lost + 1 }).next()), "COMPACTED");
      assert.is(await codeOf(kv.get("key", { revision: lost })), "COMPACTED");
      assert.is(await codeOf(kv.txn().if({ prefix: "none" }).isUnchangedSince(lost).commit()), "COMPACTED");
      assert.is((await kv.get("key", { revision: saved }))?.value.toString(), "saved");
      const next = await kv.watch({ from: saved + 1 }).next();
      assert.is(next.value?.modRevision, after[0], "who has missed nothing goes on");
      before = after;
    }
    kv = await restore(cluster, `--restore=${file}`, "--keep-revisions");
    assert.is((await kv.put("key", "again")).revision, saved + 1);
  }));

test("a cluster that has leapt takes new members, is compacted, saved and restored like any other", () =>
  withCluster({}, async (cluster) => {
    const { revision: saved } = await cluster.client().put("old", "value");
    let kv = await restore(cluster, `--restore=${await save(cluster, "first")}`);
    await numbers(kv);
    const added = await cluster.add();
    await cluster.voting(...cluster.servers);
    const there = cluster.client({ servers: [added.address] });
    assert.is((await there.get("old", { revision: saved }))?.value.toString(), "value");
    const whole = await save(cluster, "whole");
    await kv.compact((await kv.put("key", "last")).revision);
    await Promise.all(cluster.running.map((server) => server.kill("SIGTERM")));
    for (const server of cluster.servers) server.start();
    assert.is(new Set((await cluster.settled()).map(({ status }) => status.storeHash)).size, 1);
    const compacted = await save(cluster, "compacted");
    await cluster.servers.pop()!.kill("SIGKILL");
    for (const file of [whole, compacted]) {
      const { revision } = await kv.put("key", "lost");
      kv = await restore(cluster, `--restore=${file}`);
      assert.is((await kv.get("old"))?.modRevision, saved);
      assert.ok((await numbers(kv)).every((number) => number > revision));
    }
  }));

test("a new cluster begins with all that is in the log of a survivor, running or stopped", () =>
  withCluster({}, async (cluster) => {
    const [leader, survivor] = [await cluster.leader(), await cluster.follower()];
    const third = cluster.servers.find((server) => server !== leader && server !== survivor)!;
    await third.kill("SIGKILL");
    // The write needs the survivor's disk, and the survivor does not hear that it is committed.
    await cluster.client({ servers: [leader.address] }).put("last", "acknowledged");
    survivor.signal("SIGKILL");
    const stamps = await cluster
      .client({ servers: [leader.address] })
      .stamps(["last"], { serializable: true });
    assert.ok(stamps[0]!.time);
    await Promise.all([leader.kill("SIGKILL"), survivor.ended()]);
    for (const isRunning of [false, true]) {
      if (isRunning) {
        survivor.start();
        const advice = `from the data directory of server ${survivor.id} `;
        const said = await eventually("status says what to do", async () => {
          const { stderr } = await cluster.kvClient("status", "--check");
          return stderr.includes(advice) ? stderr : undefined;
        });
        assert.not.match(said, "member remove");
      }
      const [port] = (await freePorts(1)) as [number];
      const flags = [`--restore=${survivor.dataDir}`];
      const heir = cluster.variant(survivor, { port, dataDir: `${survivor.dataDir}-${isRunning}`, flags });
      for (const said of [/restored the store/, /nothing to restore/]) {
        heir.start();
        await heir.line(said);
        const pair = await cluster.client({ servers: [heir.address] }).get("last");
        assert.is(pair?.value.toString(), "acknowledged");
        assert.equal(await cluster.client({ servers: [heir.address] }).stamps(["last"]), stamps);
        await heir.kill("SIGKILL");
      }
      heir.flags = [`--restore=${third.dataDir}`];
      heir.start();
      assert.match((await heir.ended()).stderr, "already belongs to a cluster");
    }
  }));

test("a restored server starts after its backup was overwritten or deleted, but rejects another path", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const server = cluster.server(1);
    await cluster.client().put("key", "saved");
    const file = await save(cluster, "backup");
    const kv = await restore(cluster, `--restore=${file}`);
    await kv.put("key", "rotated");
    await save(cluster, "backup");
    assert.ok(
      readdirSync(cluster.directory).some((name) => name.startsWith("backup.cluster-")),
      "the old cluster's backup is kept",
    );
    await kv.put("key", "latest");
    for (const changeFile of [() => {}, () => writeFileSync(file, ""), () => rmSync(file)]) {
      await server.kill("SIGTERM");
      changeFile();
      server.start();
      await server.line(/--restore has no effect/);
      assert.is((await kv.get("key"))?.value.toString(), "latest");
    }
    await server.kill("SIGTERM");
    server.flags = [`--restore=${file}-mistyped`];
    server.start();
    assert.is((await server.ended()).code, 2);
  }));

test("a server restored from a directory accepts its usual --peers, also after the directory is deleted", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const survivor = cluster.server(1);
    await cluster.client().put("key", "value");
    await survivor.kill("SIGTERM");
    const flags = [`--restore=${survivor.dataDir}`];
    const heir = cluster.variant(survivor, { dataDir: `${survivor.dataDir}-new`, flags });
    heir.start();
    await heir.line(/elected leader/);
    await heir.kill("SIGTERM");
    rmSync(survivor.dataDir, { recursive: true });
    heir.flags = [...flags, `--peers=localhost:${await freePorts(1)}`];
    heir.start();
    assert.is((await cluster.client().get("key"))?.value.toString(), "value");
  }));

test("--inspect and --salvage show the log position that status showed, and overwrite nothing", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const server = cluster.server(1);
    await cluster.client().put("key", "value");
    const [{ syncedTerm, syncedIndex }] = JSON.parse((await cluster.kvClient("status", "-o", "json")).stdout);
    await server.kill("SIGKILL");
    const examine = (flag: string) =>
      run([process.execPath, KV_SERVER, `--data-dir=${server.dataDir}`, flag]);
    const salvage = `--salvage=${join(cluster.directory, "file")}`;
    for (const flag of ["--inspect", salvage])
      assert.match((await examine(flag)).stdout, `term ${syncedTerm}, index ${syncedIndex}\nrevision: 1\n`);
    const ofFile = await cluster.kvClient(
      "snapshot",
      "status",
      "--log-position",
      join(cluster.directory, "file"),
    );
    assert.match(ofFile.stdout, `term ${syncedTerm}, index ${syncedIndex}\n`);
    assert.is((await examine(salvage)).code, 2);
    assert.equal(readdirSync(cluster.directory).sort(), ["file", "server-1"]);
    const [segment] = readdirSync(join(server.dataDir, "log")).sort();
    const path = join(server.dataDir, "log", segment!);
    writeFileSync(path, readFileSync(path).fill(1, 200_000, 200_001));
    assert.match((await examine("--inspect")).stderr, "incomplete or damaged record");
    truncateSync(path, 100_000);
    assert.match((await examine("--inspect")).stderr, "end of the log");
  }));

test("--salvage needs only a complete log, or only the store with --accept-loss", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const server = cluster.server(1);
    await cluster.client().put("key", "MARKER");
    await cluster.client().put("later", "value");
    await save(cluster, "forces-a-checkpoint");
    await server.kill("SIGKILL");
    const log = join(server.dataDir, "log");
    const segment = join(log, readdirSync(log).sort()[0]!);
    const bytes = readFileSync(segment);
    bytes[bytes.indexOf("MARKER")]! ^= 1;
    const file = join(cluster.directory, "salvaged");
    const command = [
      process.execPath,
      KV_SERVER,
      `--data-dir=${server.dataDir}`,
      `--salvage=${relative(".", file)}`,
    ];
    const store = join(server.dataDir, "store.mdb");
    renameSync(store, `${store}.away`);
    assert.match((await run(command)).stdout, "keys: 2");
    rmSync(file);
    writeFileSync(store, readFileSync(`${store}.away`).subarray(0, 8192));
    const rebuilt = await run(command);
    assert.match(rebuilt.stdout, "keys: 2");
    assert.match(rebuilt.stderr, "rebuilt from the log");
    renameSync(`${store}.away`, store);
    const identity = join(server.dataDir, "identity.json");
    for (const damage of [
      () => writeFileSync(segment, bytes),
      () => rmSync(log, { recursive: true }),
      () => writeFileSync(identity, ""),
      () => rmSync(identity),
    ]) {
      damage();
      rmSync(file, { force: true });
      const refused = await run(command);
      assert.is(refused.code, 6);
      assert.match(refused.stderr, "--accept-loss");
      assert.match(refused.stderr, `kv_server: ${server.dataDir}`);
      const { code, stdout, stderr } = await run([...command, "--accept-loss"]);
      assert.is(code, 0, stderr);
      assert.match(stdout, "keys: 2");
      assert.match(stderr, "only the store");
    }
    const kv = await restore(cluster, `--restore=${file}`);
    assert.is((await kv.get("key"))?.value.toString(), "MARKER");
  }));

test("a server starts although every server in its --join has left the cluster", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const founder = cluster.server(1);
    await cluster.client().put("key", "value");
    const added = await cluster.add();
    await cluster.voting(founder, added);
    await cluster.client().cluster.removeMember(founder.id);
    await added.kill("SIGTERM");
    await founder.kill("SIGKILL");
    added.start();
    assert.is((await cluster.client().get("key"))?.value.toString(), "value");
  }));

test("status gives the recorded address of a server that was started at another one", () =>
  withCluster({ size: 2 }, async (cluster) => {
    await Promise.all(cluster.running.map((server) => server.kill("SIGKILL")));
    const [port] = (await freePorts(1)) as [number];
    const moved = cluster.variant(cluster.server(1), { port });
    moved.start();
    await moved.line(/waiting/);
    const { code, stderr } = await cluster.kvClient(`--server=${moved.address}`, "status");
    assert.is(code, 3);
    assert.match(stderr, `Start it at ${cluster.server(1).address}`);
    assert.match(stderr, `--advertise=${cluster.server(1).address}`);
  }));

test.run();
