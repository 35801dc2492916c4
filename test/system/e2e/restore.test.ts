// test-limit-ms: 300000
// test-budget-s: 40
/**
 * Backup and restore as `docs/operations/restore.md` has it: everything is lost, and a new cluster goes on from the
 * file.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus, KvV1Client, KvWhen } from "../../../src/kv/gen/kv.ts";
import { KvRefusedError } from "../../../src/kv/index.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const EXIT = { usage: 2, disagreement: 4, damaged: 6 } as const;
/** Of kv_client. */
const EXIT_UNAVAILABLE = 3;
const KEYS = 200;
const SAME = "all servers of a new cluster must be started with --restore of the same file";

/** Fills the cluster, and keeps it in a file. Returns the path. */
async function backUp(cluster: RealCluster, name: string): Promise<string> {
  const kv = cluster.client();
  await Promise.all(Array.from({ length: KEYS }, (_, key) => kv.put(`key ${key}`, `${name} ${key}`)));
  const path = join(cluster.directory, name);
  const { code, stdout, stderr } = await cluster.kvClient("snapshot", "save", path);
  assert.is(code, 0, stderr);
  assert.match(stdout, new RegExp(`^saved ${path}: revision \\d+, \\d+ keys, `));
  return path;
}

/** Ends all servers, and removes all that they had. */
async function destroy(cluster: RealCluster): Promise<void> {
  await Promise.all(cluster.running.map((server) => server.kill("SIGKILL")));
  for (const { dataDir } of cluster.servers) rmSync(dataDir, { recursive: true });
}

function restoring(cluster: RealCluster, server: RealServer, file: string): RealServer {
  return cluster.variant(server, { flags: [...server.flags, `--restore=${file}`] });
}

test("save, destroy all, restore, go on: no revision is used again, and a write that is sent again is not applied again", () =>
  withCluster({}, async (cluster) => {
    const write = {
      session: Buffer.from("a client"),
      sequence: 1,
      key: Buffer.from("once"),
      value: Buffer.from("v"),
      condition: { when: KvWhen.KV_ALWAYS },
    };
    const put = async (server: RealServer): Promise<number> => {
      const rpc = server.connect(20_000);
      const { result } = await new KvV1Client(rpc).put(write).finally(() => rpc.close());
      assert.is(result.status, KvStatus.KV_OK);
      return result.status === KvStatus.KV_OK ? result.ok.revision : 0;
    };
    const revision = await put(cluster.servers[0]!);
    const file = await backUp(cluster, "backup");
    const before = await cluster.settled();
    const former = cluster.client();
    const { revision: lost } = await former.put("key 0", "written after the backup, and lost");
    await destroy(cluster);

    const restored = cluster.servers.map((server) => restoring(cluster, server, file));
    for (const server of restored) server.start();
    await Promise.all(restored.map((server) => server.line(/cluster formed/)));
    assert.is((await failureOfClass(KvRefusedError, former.get("key 0"))).code, "OTHER_CLUSTER");
    const kv = cluster.client();
    assert.is((await kv.get("key 0"))?.value.toString(), "backup 0");
    assert.is(await put(restored[1]!), revision);
    const { revision: next } = await kv.put("next", "v");
    assert.ok(next > lost);
    const { header } = await restored[0]!.status();
    assert.is.not(header.cluster, before[0]!.header.cluster);

    // From now on they are servers like any others.
    await Promise.all(restored.map((server) => server.kill("SIGKILL")));
    for (const server of cluster.servers) server.start();
    const all = await cluster.settled();
    assert.is(new Set(all.map(({ status }) => status.storeHash)).size, 1);
    assert.is((await kv.get("next"))?.modRevision, next);

    // The flag may stay where it was given, but no other file is taken.
    const later = await backUp(cluster, "later");
    await cluster.servers[0]!.kill("SIGTERM");
    restored[0]!.start();
    await restored[0]!.line(/restored from \S+backup: there is nothing to restore/);
    await restored[0]!.line(/following server/);
    assert.is((await kv.get("next"))?.modRevision, next);
    await restored[0]!.kill("SIGTERM");
    const wrong = restoring(cluster, cluster.servers[0]!, later);
    wrong.start();
    const { code, stderr } = await wrong.ended();
    assert.is(code, EXIT.usage);
    assert.match(stderr, /not restored from \S+later;.* without --restore/);
  }));

test("a server that was not started with the file, or with another one, is named; started rightly, it takes part", () =>
  withCluster({}, async (cluster) => {
    const older = await backUp(cluster, "older");
    const file = await backUp(cluster, "newer");
    await destroy(cluster);
    const [one, two, three] = cluster.servers as [RealServer, RealServer, RealServer];
    const restored = [one, two, three].map((server) => restoring(cluster, server, file));
    for (const [wrong, problem] of [
      [three, "restored from a snapshot"],
      [restoring(cluster, three, older), "restored hash"],
    ] as const) {
      wrong.start();
      await wrong.line(/waiting for/);
      restored[0]!.start();
      // Whoever notices first ends; the other one waits for it.
      const end = await Promise.race([wrong.ended(), restored[0]!.ended()]);
      assert.is(end.code, EXIT.disagreement, end.stderr);
      assert.match(end.stderr, new RegExp(`${problem}.*: ${SAME}\n$`));
      for (const server of [wrong, restored[0]!]) if (server.isRunning) await server.kill("SIGKILL");
    }
    for (const server of restored) server.start();
    await Promise.all(restored.map((server) => server.line(/cluster formed/)));
    assert.is((await cluster.client().get("key 7"))?.value.toString(), "newer 7");
  }));

test("when the majority is lost for good, the last server gives what it has, and a cluster of one goes on with it", () =>
  withCluster({}, async (cluster) => {
    const { revision } = await cluster.client().put("key", "value");
    await cluster.settled();
    const [survivor, ...lost] = cluster.servers as [RealServer, ...RealServer[]];
    await Promise.all(lost.map((server) => server.kill("SIGKILL")));
    const path = join(cluster.directory, "rest");
    const save = ["snapshot", "save", path, "--timeout=5s"];
    const { code, stderr } = await cluster.kvClient(...save);
    assert.is(code, EXIT_UNAVAILABLE, stderr);
    assert.is((await cluster.kvClient(...save, "--serializable")).code, 0);
    await destroy(cluster);
    const alone = cluster.variant(survivor, { flags: [`--restore=${path}`] });
    alone.start();
    await alone.line(/elected leader/);
    assert.is((await cluster.client().get("key"))?.modRevision, revision);
  }));

test("a server that began with a file does not join a cluster that goes on: its data are not those of the others", () =>
  withCluster({}, async (cluster) => {
    const file = await backUp(cluster, "backup");
    const server = await cluster.follower();
    await server.kill("SIGKILL");
    const dataDir = `${server.dataDir}-restored`;
    const [nobody] = (await freePorts(1)) as [number];
    const flags = [`--peers=localhost:${nobody}`, `--restore=${file}`];
    const waiting = cluster.variant(server, { dataDir, flags });
    waiting.start();
    await waiting.line(/waiting for localhost/);
    await waiting.kill("SIGTERM");
    const joining = cluster.variant(server, { dataDir, flags: [`--join=${cluster.running[0]!.address}`] });
    joining.start();
    const { code, stderr } = await joining.ended();
    assert.is(code, EXIT.disagreement, stderr);
    assert.match(stderr, /snapshot file.*--data-dir/);
  }));

test("a damaged file, and one that is not there, are refused", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const file = await backUp(cluster, "backup");
    await destroy(cluster);
    const bytes = readFileSync(file);
    bytes[bytes.length >> 1]! ^= 1;
    writeFileSync(file, bytes);
    const server = restoring(cluster, cluster.servers[0]!, file);
    server.start();
    const damaged = await server.ended();
    assert.is(damaged.code, EXIT.damaged, damaged.stderr);
    assert.match(damaged.stderr, /backup, byte \d+: .*: nothing was restored/);
    const missing = restoring(cluster, cluster.servers[0]!, `${file}.missing`);
    missing.start();
    const { code, stderr } = await missing.ended();
    assert.is(code, EXIT.usage);
    assert.is(
      stderr,
      `kv_server: --restore=${file}.missing cannot be read: no such file or directory (ENOENT); correct the path, or remove --restore if this server is to join a running cluster\n`,
    );
  }));

test.run();
