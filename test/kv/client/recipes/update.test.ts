import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvUpdate } from "../../../../src/kv/index.ts";
import { codeOf, simulated } from "../stage.ts";

async function increment(tx: KvUpdate): Promise<number> {
  const sum = Number((await tx.get("n"))?.value ?? 0) + 1;
  tx.put("n", String(sum));
  return sum;
}

simulated("a hundred contenders in one client need at most two runs each", async ({ kv }) => {
  let runs = 0;
  const work = (tx: KvUpdate): Promise<number> => {
    runs += 1;
    return increment(tx);
  };
  const sums = await Promise.all(Array.from({ length: 100 }, () => kv.update(work)));
  assert.is(new Set(sums).size, 100);
  assert.ok(runs <= 200, `${runs} runs`);
});

simulated("contenders in separate clients all finish", async ({ connect }) => {
  const sums = await Promise.all(
    Array.from({ length: 30 }, (_, at) => connect(`client${at}`).update(increment)),
  );
  assert.is(new Set(sums).size, 30);
});

simulated(
  "a key that was missing stays missing for the attempt, even in an empty store",
  async ({ kv, other }) => {
    const seen = await kv.update(async (tx) => {
      const first = await tx.get("a");
      await other.txn().put("a", "1").put("b", "1").commit();
      const later = [await tx.get("a"), await tx.get("b")];
      await other.deleteRange({ start: "a" });
      tx.put("c", "1");
      return [first, ...later];
    });
    assert.equal([seen, await kv.count()], [[undefined, undefined, undefined], 1]);
  },
);

simulated(
  "later reads see the first read's revision on a server that was lagging",
  async ({ cluster, kv, other }) => {
    const lagging = cluster.followers()[0]!.address;
    const others = cluster.servers.map(({ address }) => address).filter((address) => address !== lagging);
    cluster.network.part([lagging], others);
    await other.txn().put("a", "1").put("b", "1").commit();
    const seen = await kv.update(async (tx) => {
      await tx.get("a");
      await other.put("b", "2");
      cluster.network.heal();
      cluster.network.part(["kv"], others);
      return tx.get("b");
    });
    assert.is(String(seen?.value), "1");
  },
);

simulated(
  "a timeout or a signal ends endless conflicts, and frees the queue",
  async ({ kv, other, sleep }) => {
    const losing = (tx: KvUpdate): Promise<number> => increment(tx).then(() => other.add("n"));
    const controller = new AbortController();
    void sleep(500).then(() => controller.abort());
    const codes = await Promise.all([
      codeOf(kv.update(losing, { signal: controller.signal })),
      codeOf(kv.update(losing, { timeoutMs: 200 })),
    ]);
    assert.equal(codes, ["ABORTED", "UNAVAILABLE"]);
    await kv.update(increment, { timeoutMs: 500 });
  },
);

simulated("an update finishes during a shutdown, and rejects writes after its callback", async ({ kv }) => {
  const [tx] = await Promise.all([kv.update((own) => increment(own).then(() => own)), kv.shutdown()]);
  assert.throws(() => tx.put("late", ""), /already ended/);
});

simulated("getMany sees one revision while the keys change", async ({ kv, other }) => {
  assert.equal([await kv.getMany([]), await kv.getMany(["a", "b"])], [[], [undefined, undefined]]);
  const write = async (): Promise<void> => {
    for (let round = 0; round < 30; round++)
      await other.compact((await other.txn().add("a").add("b").commit()).revision);
  };
  void write();
  for (let value = 0; value < 30; ) {
    const [a, b] = await kv.getMany(["a", "b"]);
    assert.equal(a?.value, b?.value);
    value = Number(a?.value ?? 0);
  }
});

test.run();
