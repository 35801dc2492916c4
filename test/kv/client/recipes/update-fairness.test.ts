import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient, KvUpdate } from "../../../../src/kv/index.ts";
import { simulated } from "../stage.ts";

async function increment(tx: KvUpdate): Promise<number> {
  const sum = Number((await tx.get("n"))?.value ?? 0) + 1;
  tx.put("n", String(sum));
  return sum;
}

/** Lets the clients increment the counter up to `total`. Returns the most commits that overtook one update. */
async function longestWait(clients: readonly KvClient[], total: number): Promise<number> {
  let longest = 0;
  const contend = async (kv: KvClient): Promise<void> => {
    for (let previous = 0; previous < total;) {
      const sum = await kv.update(increment);
      longest = Math.max(longest, sum - previous - 1);
      previous = sum;
    }
  };
  await Promise.all(clients.map(contend));
  return longest;
}

/** Runs an update whose first attempt waits for `delay` and then loses. */
async function loseOnce(kv: KvClient, other: KvClient, delay: () => Promise<void>): Promise<void> {
  let runs = 0;
  await kv.update(async (tx) => {
    await increment(tx);
    if (++runs === 1) await Promise.all([other.add("n"), delay()]);
  });
}

for (const count of [2, 8])
  simulated(`none of ${count} clients that keep updating one key starves`, async ({ connect }) => {
    const clients = Array.from({ length: count }, (_, at) => connect(`client${at}`));
    const longest = await longestWait(clients, 200);
    assert.ok(longest <= 40, `${longest} commits overtook one update`);
  });

simulated("two clients that keep updating one key get similar shares", async ({ kv, other }) => {
  const commitsOf = async (client: KvClient): Promise<number> => {
    let commits = 1;
    while ((await client.update(increment)) < 200) commits += 1;
    return commits;
  };
  const commits = await Promise.all([kv, other].map(commitsOf));
  assert.ok(Math.max(...commits) < 3 * Math.min(...commits), `${commits.join(" against ")} commits`);
});

simulated("a rest delays only the next update of the contended key", async ({ kv, other, sleep }) => {
  const durationMs = async (work: (tx: KvUpdate) => unknown): Promise<number> => {
    const startMs = kv.core.world.nowMs();
    await kv.update(work);
    return kv.core.world.nowMs() - startMs;
  };
  await loseOnce(kv, other, () => sleep(1_000));
  const otherKeyMs = await durationMs(async (tx) => tx.put("m", String(await tx.get("m"))));
  const sameKeyMs = await durationMs(increment);
  assert.ok(sameKeyMs > 3 * otherKeyMs, `${sameKeyMs} ms against ${otherKeyMs} ms`);
});

simulated("a client rests only once after the contention has ended", async ({ kv, other, sleep }) => {
  await loseOnce(kv, other, () => sleep(1_000));
  await kv.update(increment);
  let runs = 0;
  await kv.update((tx) => {
    runs += 1;
    return increment(tx);
  });
  assert.is(runs, 1);
});

simulated("a rest leaves an update time to commit before its timeout", async ({ kv, other, sleep }) => {
  const startMs = kv.core.world.nowMs();
  await kv.update(increment);
  const uncontendedMs = kv.core.world.nowMs() - startMs;
  await loseOnce(kv, other, () => sleep(1_000));
  assert.is(await kv.update(increment, { timeoutMs: 5 * uncontendedMs }), 4);
});

test.run();
