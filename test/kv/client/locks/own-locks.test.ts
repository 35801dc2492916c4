/** How a client's writes affect its own locks. The shared scenarios in test/system/clients cover the ordinary cases. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerLink } from "../../../../src/kv/client/client-world.ts";
import { KV_PUT, KV_TXN, KvStatus } from "../../../../src/kv/gen/kv.ts";
import {
  type KvClient,
  KvConflictError,
  KvLostError,
  KvRefusedError,
  KvUncertainError,
} from "../../../../src/kv/index.ts";
import type { Procedure } from "../../../../src/oncrpc/procedure.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";

interface Stage {
  readonly kv: KvClient;
  readonly other: KvClient;
  readonly sleep: (ms: number) => Promise<void>;
}

function simulated(title: string, body: (stage: Stage) => Promise<void>): void {
  test(title, async () => {
    const cluster = await SimulatedCluster.start({ seed: 1 });
    await cluster.converge();
    const servers = [cluster.leader!.address];
    const kv = cluster.kvClient(cluster.random, { servers });
    const other = cluster.kvClient(cluster.random, { servers });
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => cluster.clock.after(ms, resolve));
    await cluster.complete(body({ kv, other, sleep }), title, 60_000);
    kv.close();
    other.close();
  });
}

/** Passes the client's requests of one procedure through `handle`. */
function intercept<Args, Res>(
  kv: KvClient,
  procedure: Procedure<Args, Res>,
  handle: (send: () => Promise<unknown>, args: Args) => Promise<unknown>,
): void {
  const { rpc } = kv.core.connections.data.preferred;
  const call = rpc.call.bind(rpc);
  rpc.call = ((called, args, options) => {
    const send = () => call(called, args, options);
    return called.proc === procedure.proc ? handle(send, args as never) : send();
  }) as ServerLink["call"];
}

async function rejection(status: KvStatus): Promise<unknown> {
  return { header: { cluster: 0 }, result: { status, message: "rejected" } };
}

simulated("a range deletion spares a lock that is being acquired", async ({ kv, other, sleep }) => {
  intercept(kv, KV_TXN, (send) => sleep(200).then(send));
  await Promise.all([kv.lock("a"), kv.deleteRange({ prefix: "a/" })]);
  await Promise.all([kv.deleteRange({ prefix: "b/" }), kv.lock("b")]);
  assert.is(await other.count({ withLocks: true }), 2);
});

simulated("a deletion with withLocks ends the client's own lock as a loss", async ({ kv, sleep }) => {
  const { signal } = await kv.lock("a", { ttlMs: 2_000 });
  assert.is(await kv.deleteRange({ prefix: "a/", withLocks: true }), 1);
  while (!signal.aborted) await sleep(100);
  assert.instance(signal.reason, KvLostError);
});

simulated("a watch of one key reports a lock entry without withLocks", async ({ kv }) => {
  const lock = await kv.lock("a");
  await lock.release();
  const { value } = await kv.watch({ key: lock.place, from: lock.ticket + 1 }).next();
  assert.is(value?.kind, "delete");
});

simulated("withLocks cannot be combined with withoutLocks", async ({ kv }) => {
  const range = { prefix: "a/", withLocks: true, withoutLocks: true };
  await failureOfClass(RangeError, kv.count(range));
  await failureOfClass(RangeError, kv.deleteRange(range));
});

simulated("an error of a transaction that spares locks has only the server's message", async ({ kv }) => {
  await kv.put("n", "text");
  const adding = kv.txn().deleteRange({ prefix: "a/", withoutLocks: true }).add("n", 1).commit();
  const { message } = await failureOfClass(KvRefusedError, adding);
  assert.match(message, /the value of "n" is not a whole number$/);
});

simulated(
  "a release renews while it waits for earlier writes, and ignores later writes",
  async ({ kv, other, sleep }) => {
    const locks = [await kv.lock("a", { ttlMs: 2_000 }), await kv.lock("b", { ttlMs: 2_000 })];
    intercept(kv, KV_TXN, (send) => sleep(3_000).then(send));
    intercept(kv, KV_PUT, () => new Promise(() => {}));
    const earlier = kv.put("earlier", "", { ttlMs: 60_000 });
    const releases = locks.map((lock) => lock.release());
    void kv.put("later", "");
    assert.not.ok(locks[0]!.isHeld);
    const successors = locks.map(({ name }) =>
      other.withLock(name, () => other.count({ prefix: "earlier" })),
    );
    assert.equal(await Promise.all(successors), [1, 1]);
    await Promise.all([earlier, ...releases]);
  },
);

simulated(
  "a renewal that finds the holder's own deletion first signals no loss",
  async ({ kv, other, sleep }) => {
    const lock = await kv.lock("a", { ttlMs: 2_000 });
    intercept(kv, KV_TXN, (send) => send().finally(() => sleep(1_200)));
    const deletion = kv.txn().delete(lock.place).commit();
    await other.lock("a");
    assert.not.ok(lock.isHeld);
    await deletion;
    await sleep(2_000);
    assert.equal([lock.isHeld, lock.signal.aborted], [false, false]);
  },
);

simulated("a rejected deletion keeps the lock, and an uncertain deletion loses it", async ({ kv }) => {
  const lock = await kv.lock("a");
  await failureOfClass(KvConflictError, kv.delete(lock.place, { ifRevision: lock.ticket + 1 }));
  assert.ok(lock.isHeld);
  intercept(kv, KV_TXN, () => rejection(KvStatus.KV_UNCERTAIN));
  await failureOfClass(KvUncertainError, kv.txn({ timeoutMs: 100 }).delete(lock.place).commit());
  assert.equal([lock.isHeld, lock.signal.aborted], [false, true]);
});

simulated("deleting an entry that was already gone does not hide the loss", async ({ kv, other }) => {
  const work = kv.withLock("a", async ({ place }) => {
    await other.delete(place);
    await kv.delete(place);
  });
  await failureOfClass(KvLostError, work);
});

simulated("withoutLocks is rejected where it would have no effect", async ({ kv }) => {
  const range = { withoutLocks: true, prefix: "a/", timeoutMs: 1_000 };
  assert.throws(() => kv.txn().range(range), /withoutLocks/);
  assert.throws(() => kv.txn().if(range), /withoutLocks/);
  assert.throws(() => kv.txn().deleteRange({ prefix: "a/" }, range), /withoutLocks/);
  await failureOfClass(TypeError, kv.deleteRange({ prefix: "a/" }, range));
});

test.run();
