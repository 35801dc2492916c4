/** What happens to a cluster between the rounds: leader changes and snapshots. */
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealCluster } from "../../support/real-cluster.ts";

/** More than two log segments. */
const MISSED_MIB = 36;
const ATTEMPTS = 5;

/** Makes every server the leader in turn, and `lastId` last. Each leads until it has done its background work. */
export async function passLeadershipAround(
  cluster: RealCluster,
  kv: KvClient,
  lastId: number,
): Promise<void> {
  const last = cluster.server(lastId);
  for (const server of [...cluster.others(last), last]) {
    await eventually(`server ${server.id} leads`, () => kv.cluster.moveLeader(server.id));
    const { lastIndex } = (await cluster.settled())[0]!.status;
    await eventually(
      "the leader records the time for its leases",
      async () => (await server.status()).status.lastIndex > lastIndex || undefined,
    );
  }
}

/** Suspends a follower until it needs a snapshot. `kv` is an administrator's client of the leader. */
export async function forceSnapshot(cluster: RealCluster, kv: KvClient, followerId: number): Promise<void> {
  const follower = cluster.server(followerId);
  const logLength = follower.stderr.length;
  for (let attempt = 1; !follower.stderr.includes("now has the snapshot", logLength); attempt++) {
    assert.ok(attempt <= ATTEMPTS, "the follower always catches up from the log");
    follower.signal("SIGSTOP");
    for (let written = 0; written < MISSED_MIB; written++) {
      // A put whose condition fails fills the log, but not the store.
      const filler = kv.put("filler", Buffer.alloc(2 ** 20), { ifRevision: 1 });
      await filler.catch((error: { code: string }) => assert.is(error.code, "CONFLICT"));
    }
    // A backup needs a checkpoint, after which the leader discards its log.
    for await (const chunk of await kv.snapshot()) assert.instance(chunk, Uint8Array);
    follower.signal("SIGCONT");
    await cluster.settled();
  }
}
