// test-computes
/** What a lock with several holders costs a cluster, what it survives, and when it is refused. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvV1Client } from "../../../../src/kv/gen/kv.ts";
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
  const cluster = await SimulatedCluster.start({ servers: 1 });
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
    "unknown option limit",
  );
});

simulated("a request with another limit may wait, but is refused if it may not", async ({ kv }) => {
  await Promise.all([kv.lock("pool", { limit: 3 }), kv.lock("pool", { limit: 3 })]);
  assert.match(
    (await failureOfClass(Error, kv.lock("pool", { limit: 4, waitMs: 0 }))).message,
    "use the same limit",
  );
  assert.is((await failureOfClass(Error, kv.lock("pool", { waitMs: 500 }))).name, "KvTakenError");
});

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
      assert.is(await kv.count({ prefix: "pool/", withLocks: true }), 0);
    },
  );

simulated(
  "a request with another limit joins the queue once, however often it is sent",
  async ({ cluster, kv }) => {
    const stub = new KvV1Client(cluster.network.host("client").link(cluster.leader!.address));
    await kv.lock("pool", { limit: 4 });
    const send = async () => granted((await stub.lockWithLimit({ ...REQUEST, limit: 2 })).result).ticket;
    const tickets = [...(await Promise.all([send(), send()])), await send()];
    assert.equal([new Set(tickets).size, await kv.count({ prefix: "pool/", withLocks: true })], [1, 2]);
  },
);

test.run();
