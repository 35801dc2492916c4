// test-limit-ms: 120000
// test-budget-s: 25
/**
 * Two of three servers are put back to older copies of their data directories. They can only go on without what was
 * acknowledged since; the third one, which has it, must not mix it with what they write now.
 */
import { cpSync, rmSync } from "node:fs";
import { basename } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";

const LEADS_OR_FOLLOWS = /elected leader|following server/;

async function writeMany(kv: KvClient, count: number, value: string): Promise<void> {
  for (let i = 0; i < count; i++) await kv.put(`key ${i}`, value);
}

/** By kill -9, so that no leader hands over, which would take terms that differ from run to run. */
function stop(servers: readonly RealServer[]): Promise<unknown> {
  return Promise.all(servers.map((server) => server.kill("SIGKILL")));
}

function copy(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !basename(path).startsWith("lock-") });
}

async function start(servers: readonly RealServer[]): Promise<void> {
  for (const server of servers) server.start();
  await Promise.all(servers.map((server) => server.line(LEADS_OR_FOLLOWS)));
}

/** Copies the directories of all servers but one, and has the cluster write on. */
async function writeAfterCopy(cluster: RealCluster): Promise<{ last: RealServer; others: RealServer[] }> {
  const kv = cluster.client();
  await writeMany(kv, 10, "old");
  await cluster.settled();
  const last = cluster.server(3);
  const others = cluster.others(last);
  await stop(others);
  for (const { dataDir } of others) copy(dataDir, `${dataDir}.copy`);
  await start(others);
  await writeMany(kv, 30, "acknowledged");
  await cluster.settled();
  return { last, others };
}

async function putBack(servers: readonly RealServer[]): Promise<void> {
  await stop(servers);
  for (const { dataDir } of servers) {
    rmSync(dataDir, { recursive: true });
    copy(`${dataDir}.copy`, dataDir);
  }
}

async function requireApart(cluster: RealCluster, last: RealServer): Promise<void> {
  const { code, stderr } = await last.ended();
  assert.is(code, 6, stderr);
  // It hears of it from the leader's log or from the others' hashes, whichever comes first.
  assert.match(stderr, /the others have lost writes that were acknowledged|keep its data: .* older copies/i);
  const kv = cluster.client({ servers: cluster.others(last).map(({ address }) => address) });
  await kv.put("afterwards", "1");
  const pair = await kv.get("key 0");
  assert.is(pair && Buffer.from(pair.value).toString(), "new");
  assert.ok(cluster.others(last).every((server) => server.isRunning));
}

test("a server that was up all the time does not follow a majority that was put back to older copies", () =>
  withCluster({}, async (cluster) => {
    const { last, others } = await writeAfterCopy(cluster);
    // It could bring back what the others have lost, if it were elected before them.
    last.signal("SIGSTOP");
    await putBack(others);
    await start(others);
    await writeMany(cluster.client({ servers: others.map(({ address }) => address) }), 3, "new");
    last.signal("SIGCONT");
    await requireApart(cluster, last);
  }));

test("a returning server does not follow a rolled-back majority that has since written more than it lost", () =>
  withCluster({}, async (cluster) => {
    const { last, others } = await writeAfterCopy(cluster);
    await stop([last]);
    await putBack(others);
    await start(others);
    await writeMany(cluster.client(), 60, "new");
    last.start();
    await requireApart(cluster, last);
  }));

test.run();
