// test-limit-ms: 400000
// test-budget-s: 30
/**
 * A server comes back when the others have cut the log that it needs, and gets a snapshot; kill -9 of either end in the
 * middle of it, again and again (checklist 9).
 */

import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { variants } from "../../support/variants.ts";

/** The current segment of the log stays; what is beyond goes with the next checkpoint. */
const FLAGS = ["--log-retain-mib=16", "--heartbeat-ms=50", "--election-timeout-ms=500"];
const VALUE_BYTES = 100_000;
/** Some 25 MB, which is more than a segment. */
const VALUES = 250;
const WRITERS = 10;
const KILLS = 2;
/** Between two of them so much comes. */
const STEP_BYTES = 2_000_000;

async function write(kv: KvClient, name: string, count: number): Promise<void> {
  const value = randomBytes(VALUE_BYTES);
  const writer = async (from: number): Promise<void> => {
    for (let at = from; at < count; at += WRITERS) await kv.put(`${name} ${at}`, value);
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, from) => writer(from)));
}

/** A follower is down while so much is written that the others cut off what it lacks. */
async function leaveBehind(cluster: RealCluster, kv: KvClient): Promise<RealServer> {
  const follower = await cluster.follower();
  await follower.kill("SIGKILL");
  await write(kv, `while ${follower.id} is away`, VALUES);
  return follower;
}

/** All servers have the same, and the snapshot was really one. */
async function requireAgreement(cluster: RealCluster): Promise<void> {
  const all = await cluster.settled();
  const seen = new Set(
    all.map(({ header, status }) => `revision ${header.revision}, hash ${status.storeHash}`),
  );
  assert.is(seen.size, 1, [...seen].join("; "));
  for (const { status } of all) assert.is(status.alarms, 0);
}

/** So much has come; it only grows. */
function storeBytes({ dataDir }: RealServer): number {
  return statSync(join(dataDir, "store.mdb")).size;
}

/** Waits until some more of the snapshot has come. Returns false when there is no more to come. */
async function receiveMore(cluster: RealCluster, follower: RealServer): Promise<boolean> {
  const before = storeBytes(follower);
  const how = await eventually("more of the snapshot has come", async () => {
    if (storeBytes(follower) >= before + STEP_BYTES) return "more";
    const all = await Promise.all(cluster.running.map((server) => server.status().catch(() => null)));
    const revisions = all.map((status) => status?.header.revision);
    return revisions.every((revision) => revision === revisions[0]) ? "level" : undefined;
  });
  return how === "more" && !follower.stderr.includes("has the snapshot");
}

test("a server that lacks more than the log of the others holds gets a snapshot, and follows again", () =>
  withCluster({ flags: FLAGS }, async (cluster) => {
    const kv = cluster.client();
    await write(kv, "before", 50);
    const follower = await leaveBehind(cluster, kv);
    const leader = await cluster.leader();
    follower.start();
    assert.match(
      await follower.line(/has the snapshot from server/),
      new RegExp(`from server ${leader.id}, up to`),
    );
    await requireAgreement(cluster);
    assert.match(follower.stderr, new RegExp(`receiving a snapshot from server ${leader.id}: \\d+ %`));
    assert.match(leader.stderr, new RegExp(`server ${follower.id} is too far behind`));
    // It is one of the two that a write needs now.
    await cluster.others(follower)[0]!.kill("SIGKILL");
    await write(kv, "afterwards", 20);
    await cluster.others(follower)[0]!.start();
    await requireAgreement(cluster);
    // And what it got is on its disk.
    await follower.kill("SIGKILL");
    follower.start();
    await requireAgreement(cluster);
    const { value } = (await kv.get(`while ${follower.id} is away 7`))!;
    assert.is(value.length, VALUE_BYTES);
  }));

for (const who of variants(["receiver", "sender"])) {
  test(`kill -9 of the ${who} at ${KILLS} moments of a transfer: in the end all have the same`, () =>
    withCluster({ flags: FLAGS }, async (cluster) => {
      const kv = cluster.client();
      await write(kv, "before", 50);
      for (let kills = 0; kills < KILLS;) {
        const follower = await leaveBehind(cluster, kv);
        follower.start();
        while (kills < KILLS && (await receiveMore(cluster, follower))) {
          kills += 1;
          const victim = who === "receiver" ? follower : await cluster.leader();
          await victim.kill("SIGKILL");
          victim.start();
          await cluster.leader();
        }
        await requireAgreement(cluster);
      }
      await write(kv, "afterwards", 20);
      await requireAgreement(cluster);
    }));
}

test.run();
