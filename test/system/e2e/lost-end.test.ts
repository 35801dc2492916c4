// test-limit-ms: 120000
// test-budget-s: 25
/**
 * A server whose disk has lost the end of its log has forgotten votes, and entries that a majority was made of. It counts for
 * nothing until a leader has readmitted it, which takes a majority of the others.
 */

import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { logDirectory, readSegments } from "../../support/log-files.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { variants } from "../../support/variants.ts";

/** Takes the newest records off the log of a server that has ended. */
function cutRecords(server: RealServer, count: number): void {
  const { path, records } = readSegments(server).at(-1)!;
  truncateSync(path, records.at(-count)!);
}

async function get(cluster: RealCluster, key: string): Promise<string> {
  const { code, stdout, stderr } = await cluster.kvClient("get", key, "--timeout=2s");
  return code === 0 ? stdout.trim() : `exit ${code}: ${stderr}`;
}

test("a write that one server alone still has is not lost: the two others do not go on without it", () =>
  withCluster({}, async (cluster) => {
    const leader = await cluster.leader();
    const [damaged, away] = cluster.others(leader) as [RealServer, RealServer];
    const kv = cluster.client();
    await kv.put("before", "1");
    await away.kill("SIGKILL");
    await kv.put("x", "acknowledged");
    await damaged.kill("SIGKILL");
    await leader.kill("SIGKILL");
    cutRecords(damaged, 2);
    damaged.start();
    away.start();
    await damaged.line(/the end of the log is lost/);
    await damaged.line(/asking .* to be readmitted/);
    assert.match(await get(cluster, "x"), /^exit 3/);
    // It does not forget that it has forgotten.
    await damaged.kill("SIGKILL");
    damaged.start();
    await damaged.line(/asking .* to be readmitted/);
    assert.match(await get(cluster, "x"), /^exit 3/);
    leader.start();
    await damaged.line(/back in the cluster/);
    assert.is(await get(cluster, "x"), "acknowledged");
    await cluster.voting(...cluster.servers);
    await damaged.kill("SIGKILL");
    damaged.start();
    await damaged.line(/following server/);
    assert.not.match(damaged.stderr, /readmitted/);
  }));

test("where the others are no majority it is for the operator to say that the loss counts for nothing", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const [server] = cluster.servers as [RealServer];
    const kv = cluster.client();
    await kv.put("first", "1");
    await kv.put("last", "2");
    await server.kill("SIGKILL");
    cutRecords(server, 1);
    server.start();
    const { code, stderr } = await server.ended();
    assert.is(code, 6);
    assert.match(stderr, /the end of the log is lost.*acknowledged/);
    assert.match(stderr, /--accept-loss to continue/);
    const careless = cluster.variant(server, { flags: [...server.flags, "--accept-loss"] });
    careless.start();
    await careless.line(/elected leader/);
    assert.match(careless.stderr, /--accept-loss is set/);
    assert.is(await get(cluster, "first"), "1");
    await careless.kill("SIGTERM");
    careless.start();
    const again = await careless.ended();
    assert.is(again.code, 2);
    assert.match(again.stderr, /nothing is lost; start the server without --accept-loss/);
  }));

test("a damaged last record is a lost end too, so its acknowledged write is not dropped silently", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const server = cluster.server(1);
    await cluster.client().put("key", "acknowledged");
    await server.kill("SIGKILL");
    const { path, records } = readSegments(server).at(-1)!;
    const bytes = readFileSync(path);
    const valueAt = bytes.lastIndexOf("acknowledged");
    bytes[valueAt]! ^= 1;
    // A later record may have been written for the commit index.
    writeFileSync(path, bytes.fill(0, records.find((at) => at > valueAt) ?? bytes.length));
    server.start();
    const { code, stderr } = await server.ended();
    assert.is(code, 6, stderr);
    assert.match(stderr, /the end of the log is lost.*--accept-loss to continue/s);
  }));

/** Takes all records but `kept` off the log of each of these servers, which have ended, and starts them with --accept-loss. */
async function loseAndGoOn(
  cluster: RealCluster,
  servers: readonly RealServer[],
  kept: readonly number[],
): Promise<readonly RealServer[]> {
  const careless = servers.map((server, i) => {
    const { path, records } = readSegments(server).at(-1)!;
    truncateSync(path, records[kept[i]!]!);
    return cluster.variant(server, { flags: [...server.flags, "--accept-loss"] });
  });
  for (const server of careless) server.start();
  await Promise.all(careless.map((server) => server.line(/elected leader|following server/)));
  return careless;
}

function killAll(servers: readonly RealServer[]): Promise<unknown> {
  return Promise.all(servers.map((server) => server.kill("SIGKILL")));
}

for (const losses of variants([1, 2]))
  test(`a server that has what others were told to do without (${losses}) does not mix its data with theirs`, () =>
    withCluster({}, async (cluster) => {
      const last = await cluster.leader();
      const others = cluster.others(last);
      const kv = cluster.client();
      await kv.put("before", "1");
      await cluster.settled();
      const kept = others.map((server) => readSegments(server).at(-1)!.records.length);
      let running: readonly RealServer[] = others;
      for (let loss = 1; loss <= losses; loss++) {
        // What is lost before the last time, this one never had.
        if (loss < losses) await last.kill("SIGKILL");
        else if (!last.isRunning) {
          last.start();
          await last.line(/elected leader|following server/);
        }
        for (const key of ["a", "b", "c"]) await kv.put(key, `lost ${loss}`);
        if (last.isRunning) await cluster.settled();
        await killAll([last, ...running].filter((server) => server.isRunning));
        running = await loseAndGoOn(cluster, others, kept);
      }
      for (const key of ["d", "e", "f"]) await kv.put(key, "new");
      last.start();
      const { code, stderr } = await last.ended();
      assert.is(code, 6, stderr);
      // Whichever it notices first: that their log is another one, or their store.
      assert.match(
        stderr,
        /the others have lost writes that were acknowledged|differs from that of servers/i,
      );
    }));

test("servers without their data found no new cluster with one that has lost the end of its log", () =>
  withCluster({}, async (cluster) => {
    await cluster.client().put("before", "1");
    await cluster.settled();
    const [damaged, ...empty] = cluster.servers as [RealServer, ...RealServer[]];
    await killAll(cluster.servers);
    cutRecords(damaged, 1);
    for (const { dataDir } of empty) rmSync(dataDir, { recursive: true });
    for (const server of cluster.servers) server.start();
    for (const server of empty) {
      const { code, stderr } = await server.ended();
      assert.is(code, 4);
      assert.match(stderr, /the cluster knows server \d with another data directory/);
    }
    assert.ok(damaged.isRunning);
  }));

test("a log whose newest file is gone stops the server, and the file is named", () =>
  withCluster({}, async (cluster) => {
    const server = await cluster.follower();
    const kv = cluster.client();
    const value = Buffer.alloc(1 << 20, "x");
    await eventually("a second segment", async () => {
      await kv.put("large", value);
      return readSegments(server).length > 1 || undefined;
    });
    await server.kill("SIGKILL");
    const { path } = readSegments(server).at(-1)!;
    assert.ok(path.startsWith(logDirectory(server)));
    rmSync(path);
    server.start();
    const { code, stderr } = await server.ended();
    assert.is(code, 6);
    assert.match(stderr, /this segment of the log is missing/);
  }));

test.run();
