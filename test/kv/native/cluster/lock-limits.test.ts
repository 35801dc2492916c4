// test-computes
/** What a lock with several holders costs a cluster, what it survives, and when it is refused. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus, KvV1Client } from "../../../../src/kv/gen/kv.ts";
import {
  FEATURE_LEVEL,
  LOCK_LIMIT_LEVEL,
  MIXED_LIMITS_LEVEL,
  STAMP_LEVEL,
} from "../../../../src/kv/protocol/feature-level.ts";
import { URI_USERS } from "../../../../src/kv/protocol/uri-users.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import { Caller, granted, T } from "../../../system/behaviour/caller.ts";
import { join, joinMany } from "../../../system/behaviour/limited-locks.ts";
import { simulated } from "../../client/stage.ts";

const LIMIT = 4;
const TURNS = 8;
const REQUEST = {
  session: new Uint8Array(8).fill(7),
  sequence: 1,
  name: Buffer.from("pool"),
  value: new Uint8Array(0),
  ttlMs: 60_000,
  onlyIfFree: false,
};

/** Counts the work of `TURNS` releases at a server with this many waiting calls. */
async function costOfTurns(waiters: number): Promise<Record<string, number>> {
  const cluster = await SimulatedCluster.start({ servers: 1, level: FEATURE_LEVEL });
  await cluster.converge();
  const { address, machine } = cluster.leader!;
  const caller = new Caller(new KvV1Client(cluster.network.host("client").link(address)));
  const holders = await cluster.complete(joinMany(caller, "pool", LIMIT, LIMIT), "the lock is full");
  const joining = Promise.all(Array.from({ length: waiters }, () => join(caller, "pool", LIMIT)));
  const queue = (await cluster.complete(joining, "all have joined"))
    .map(granted)
    .sort((a, b) => a.ticket - b.ticket);
  const cost = { answers: 0, lookups: 0, entries: 0 };
  const turns = queue.map(({ place }) => caller.lockWait(place, 60_000).finally(() => cost.answers++));
  for (const turn of turns) turn.catch(() => {});
  await cluster.advance(1_000);

  const store = machine.store as unknown as Record<string, (...args: unknown[]) => unknown>;
  for (const method of ["locate", "search", "count"]) {
    const original = store[method]!.bind(store);
    store[method] = (...args) => {
      cost.lookups++;
      return original(...args);
    };
  }
  const { appliedIndex } = machine;
  for (let turn = 0; turn < TURNS; turn++) {
    const [leaving] = holders.splice(turn % LIMIT, 1);
    await cluster.complete(caller.delete(T(leaving!.place)), "a holder releases");
    holders.push(granted(await cluster.complete(turns[turn]!, "the next waiter is woken", 100)));
    assert.equal([holders.at(-1)!.held, cost.answers], [true, turn + 1]);
  }
  return { ...cost, entries: machine.appliedIndex - appliedIndex };
}

test("a release wakes one waiter, and costs the same with 1,000 waiters as with ten", async () => {
  const few = await costOfTurns(10);
  assert.equal([few["answers"], few["entries"]], [TURNS, TURNS]);
  assert.equal(await costOfTurns(1_000), few);
});

simulated("the option is checked before anything is sent, and an election has no limit", async ({ kv }) => {
  for (const limit of [0, 257, 1.5, Number.NaN, "2" as never])
    assert.match(
      (
        await failureOfClass(
          Error,
          kv.withLock("pool", async () => {}, { limit }),
        )
      ).message,
      "from 1 to 256",
    );
  assert.match(
    (
      await failureOfClass(
        Error,
        kv.lead("pool", async () => {}, { limit: 2 } as never),
      )
    ).message,
    "one leader",
  );
});

simulated("only a limit above 1 raises the feature level", async ({ cluster, kv }) => {
  await kv.lock("plain", { limit: 1 });
  assert.is(cluster.leader!.machine.featureLevel, STAMP_LEVEL);
  await kv.lock("pool", { limit: 2 });
  assert.is(cluster.leader!.machine.featureLevel, LOCK_LIMIT_LEVEL);
});

simulated(
  "only a request that may wait behind another limit prevents a downgrade to 1.1.0",
  async ({ cluster, kv }) => {
    await (await kv.lock("pool", { limit: 2 })).release();
    await Promise.all([kv.lock("pool", { limit: 3 }), kv.lock("pool", { limit: 3 }), kv.lock("plain")]);
    await failureOfClass(Error, kv.lock("pool", { limit: 4, waitMs: 0 }));
    assert.is(cluster.leader!.machine.featureLevel, LOCK_LIMIT_LEVEL);
    assert.is((await failureOfClass(Error, kv.lock("pool", { waitMs: 500 }))).name, "KvTakenError");
    assert.is(cluster.leader!.machine.featureLevel, MIXED_LIMITS_LEVEL);
  },
);

for (const limits of [
  [2, 3],
  [1, 2],
  [2, 1],
])
  simulated(
    `a cluster's first requests can have the limits ${limits} at the same time`,
    async ({ cluster, kv }) => {
      // The first keeps the lock for long enough that the second meets it.
      const hold = () => new Promise<void>((resolve) => cluster.clock.after(500, resolve));
      await Promise.all(limits.map((limit) => kv.withLock("pool", hold, { limit })));
      assert.is(cluster.leader!.machine.featureLevel, MIXED_LIMITS_LEVEL);
    },
  );

simulated(
  "refused and resent requests beside other waiters do not raise the level",
  async ({ cluster, kv }) => {
    const { address, machine } = cluster.leader!;
    const stub = new KvV1Client(cluster.network.host("client").link(address));
    const request = { ...REQUEST, limit: 2 };
    await kv.delete(granted((await stub.lockWithLimit(request)).result).place);
    await kv.lock("pool", { limit: 4 });
    const others = [kv.lock("pool", { limit: 4 }), kv.lock("pool", { limit: 4 })];
    const [{ result }] = await Promise.all([
      stub.lockWithLimit(request),
      failureOfClass(Error, kv.lock("pool", { waitMs: 0 })),
      ...others,
    ]);
    assert.equal([result.status, machine.featureLevel], [KvStatus.KV_GONE, LOCK_LIMIT_LEVEL]);
  },
);

simulated(
  "the request that raises the level joins the queue once, however often it is sent",
  async ({ cluster, kv }) => {
    const stub = new KvV1Client(cluster.network.host("client").link(cluster.leader!.address));
    await kv.lock("pool", { limit: 4 });
    const send = async () => granted((await stub.lockWithLimit({ ...REQUEST, limit: 2 })).result).ticket;
    const tickets = [...(await Promise.all([send(), send()])), await send()];
    assert.equal([new Set(tickets).size, await kv.count({ prefix: "pool/" })], [1, 2]);
  },
);

test("neither a limit nor URI users turn on the recording of times and authors", async () => {
  const cluster = await SimulatedCluster.start({ servers: 1, level: STAMP_LEVEL - 1 });
  const server = cluster.servers[0]!;
  const kv = cluster.kvClient(cluster.random, { servers: [server.address] });
  await cluster.complete(kv.put("k", "v"), "a write");
  server.crash("process");
  server.level = FEATURE_LEVEL;
  await cluster.startServer(server);
  const refused = await cluster.complete(failureOfClass(Error, kv.lock("pool", { limit: 2 })), "a refusal");
  assert.match(refused.message, "kv_client settings time-and-author=on");
  const change = failureOfClass(Error, kv.access.change({ granted: [URI_USERS] }));
  assert.match((await cluster.complete(change, "a refusal")).message, "time-and-author=on");
  assert.ok(server.machine.featureLevel < STAMP_LEVEL);
  kv.close();
});

test.run();
