// test-limit-ms: 300000
// test-budget-s: 20
/** No holder sees its limit exceeded in a queue with different limits, beside the programs of 1.0.0 and 1.1.0. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvLockOk } from "../../../src/kv/gen/kv.ts";
import type * as Sundial from "../../../src/kv/index.ts";
import { Dice } from "../../faults/simulation/dice.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { moveLeader } from "../../support/move-leader.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { assertStatus, Caller, granted, T } from "../behaviour/caller.ts";
import { join, whoHolds } from "../behaviour/limited-locks.ts";
import { Release } from "./release.ts";

const WITH_ONE_LIMIT = new Release("1.1.0");
const LONG = { ttlMs: 600_000 };
const STEPS = 60;

test("another limit is refused while a server runs 1.1.0, and then works for a client of 1.1.0", async () => {
  const { KvClient } = await WITH_ONE_LIMIT.import<typeof Sundial>("sundial-kv");
  await withCluster({ size: 2, executable: await WITH_ONE_LIMIT.program("kv_server") }, async (cluster) => {
    const kv = new KvClient({ servers: cluster.addresses, timeoutMs: 60_000 });
    const lock = (limit: number) => kv.lock("pool", { ...LONG, limit });
    try {
      const first = await eventually("the servers know each other's version", () => lock(2));
      for (const server of cluster.servers) {
        assert.match((await failureOfClass(Error, lock(3))).message, /limit of 2, .* limit of 3;/);
        await (await lock(2)).release();
        await server.kill("SIGTERM");
        server.executable = KV_SERVER;
        server.start();
        await cluster.voting(...cluster.servers);
        await moveLeader(kv.cluster, server.id);
      }
      await eventually("the servers know each other's new version", () => lock(3));
      await failureOfClass(Error, kv.lock("pool", { ...LONG, limit: 3, waitMs: 50 }));
      const others = Promise.all([lock(3), lock(3)]);
      await first.release();
      for (const { isHeld } of await others) assert.ok(isHeld);
    } finally {
      kv.close();
    }
  });
});

testWithEtcd("older gateways grant a lock only to entries that hold it by today's rule", {}, async (etcd) => {
  const gateway = async (release?: Release): Promise<Caller> =>
    new Caller(
      (await etcd.gateway(["--request-timeout-ms=60000"], {}, await release?.program("kv_server"))).stub,
    );
  const today = await gateway();
  const withOneLimit = await gateway(WITH_ONE_LIMIT);
  const withoutLimits = await gateway(new Release("1.0.0"));
  const gateways = [today, withOneLimit, withoutLimits];
  const queue: (KvLockOk & { readonly limit: number })[] = [];
  const holds = (at: number): boolean => queue.slice(0, at + 1).every(({ limit }) => at < limit);
  const dice = new Dice(1, "mixed limits");
  let mixedSteps = 0;
  for (let step = 0; step < STEPS; step++) {
    const caller = dice.oneIn(2) ? today : dice.pick(gateways);
    if (queue.length >= dice.between(3, 6)) {
      await caller.delete(T(queue.splice(dice.between(0, 2), 1)[0]!.place));
    } else {
      const limit = caller === withoutLimits ? 1 : dice.between(2, 4);
      const result = await (limit === 1 ? caller.lock("pool", LONG) : join(caller, "pool", limit));
      if (caller === withOneLimit && (queue[0]?.limit ?? limit) !== limit) assertStatus(result, "KV_INVALID");
      else queue.push({ ...granted(result), limit });
    }
    const [byToday, ...byOlder] = await Promise.all(gateways.map((one) => whoHolds(one, queue)));
    const limits = `limits ${queue.map(({ limit }) => limit)}`;
    assert.equal(byToday, [...queue.keys()].map(holds), limits);
    for (const grants of [...byOlder, queue.map(({ held }) => held)])
      assert.ok(
        grants.every((isGranted, at) => !isGranted || holds(at)),
        limits,
      );
    if (queue.some(({ limit }, at) => holds(at) && limit !== queue[0]!.limit)) mixedSteps++;
  }
  assert.ok(mixedSteps >= 10, `holders had different limits in only ${mixedSteps} steps`);
});

test.run();
