import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvUpdate } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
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

simulated("updates in a loop need one request each", async ({ kv }) => {
  const { core } = kv;
  const delivery = core.delivery.bind(core);
  let requests = 0;
  core.delivery = (...args) => {
    requests += 1;
    return delivery(...args);
  };
  for (let sum = 1; sum <= 20; sum++) assert.is(await kv.update(increment), sum);
  assert.is(requests, 21);
});

simulated("an update in a later turn never sees the previous commit's values", async ({ kv }) => {
  await kv.update(increment);
  await kv.put("n", "7");
  const seen: string[] = [];
  await kv.update(async (tx) => seen.push(String((await tx.get("n"))?.value)));
  assert.equal(seen, ["7"]);
});

simulated(
  "no result, error or refusal rests on the outdated values of a previous commit",
  async ({ kv, other }) => {
    const failures: ((tx: KvUpdate) => unknown)[] = [
      () => {},
      (tx) => tx.put("n", "outdated"),
      (tx) => Array.from({ length: 1_000 }, (_, at) => tx.put(`too/many/${at}`, "")),
      () => assert.unreachable("this error must not reach the caller"),
    ];
    for (const fail of failures) {
      await kv.update(increment);
      let runs = 0;
      const seen = await kv.update(async (tx) => {
        const { value } = (await tx.get("n"))!;
        if (++runs === 1) {
          await other.put("n", "0");
          fail(tx);
        }
        return String(value);
      });
      assert.equal([seen, runs], ["0", 2]);
    }
  },
);

simulated("a callback that fails on a previous commit's current values runs once", async ({ kv }) => {
  await kv.update(increment);
  let runs = 0;
  const failing = kv.update(async (tx) => {
    runs += 1;
    await increment(tx);
    throw new SyntaxError();
  });
  await failureOfClass(SyntaxError, failing);
  assert.equal([runs, String((await kv.get("n"))?.value)], [1, "1"]);
});

simulated("a client whose updates never stop lets another client commit", async ({ kv, other, sleep }) => {
  for (const loops of [1, 3]) {
    let isBusy = true;
    const busy = Array.from({ length: loops }, async () => {
      while (isBusy) await kv.update(increment);
    });
    await sleep(20);
    await other.update(increment, { timeoutMs: 3_000 });
    isBusy = false;
    await Promise.all(busy);
  }
});

simulated("a slow update gets its turn among the fast updates of its client", async ({ kv, sleep }) => {
  let runs = 0;
  let isBusy = true;
  const keepBusy = async (): Promise<void> => {
    while (isBusy) await kv.update(increment);
  };
  const busy = [keepBusy(), keepBusy()];
  await kv.update(async (tx) => {
    runs += 1;
    await increment(tx);
    await sleep(50);
  });
  isBusy = false;
  await Promise.all(busy);
  assert.is(runs, 2);
});

simulated("an update that keeps losing logs one warning", async ({ kv, other, sleep, warnings }) => {
  const losing = async (tx: KvUpdate): Promise<void> => {
    await increment(tx);
    await other.add("n");
    await sleep(100);
  };
  assert.is(await codeOf(kv.update(losing, { timeoutMs: 15_000 })), "UNAVAILABLE");
  assert.equal(warnings, ["SUNDIAL_CONFLICTS"]);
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

simulated("an update whose callback ends during a read writes nothing", async ({ kv }) => {
  const reads: ((tx: KvUpdate) => Promise<unknown>)[] = [(tx) => tx.get("credit"), (tx) => tx.range()];
  for (const read of reads) {
    const updating = kv.update((tx) => {
      tx.put("debit", "1");
      void read(tx);
    });
    assert.match((await updating.catch(String)) ?? "", /ended during a read/);
    assert.is(await kv.get("debit"), undefined);
  }
});

simulated("getMany sees one revision while the keys change", async ({ kv, other }) => {
  assert.equal([await kv.getMany([]), await kv.getMany(["a", "b"])], [[], [undefined, undefined]]);
  const write = async (): Promise<void> => {
    for (let round = 0; round < 30; round++)
      await other.compact((await other.txn().add("a").add("b").commit()).revision);
  };
  void write();
  for (let value = 0; value < 30;) {
    const [a, b] = await kv.getMany(["a", "b"]);
    assert.equal(a?.value, b?.value);
    value = Number(a?.value ?? 0);
  }
});

simulated("a refused commit is repeated only if it rests on a previous commit's values", async ({ kv }) => {
  let runs = 0;
  const writeTooMuch = async (tx: KvUpdate): Promise<void> => {
    runs += 1;
    await tx.get("n");
    for (let at = 0; at < 5_000; at++) tx.put(`too/many/${at}`, "");
  };
  await kv.update(increment);
  assert.equal([await codeOf(kv.update(writeTooMuch)), runs], ["OUT_OF_LIMITS", 2]);
  assert.equal([await codeOf(kv.update(writeTooMuch)), runs], ["OUT_OF_LIMITS", 3]);
});

simulated(
  "a read that waits for an update's first read survives its failure",
  async ({ cluster, kv, cutOff }) => {
    await kv.put("second", "value");
    const outcomes = await kv.update(async (tx) => {
      cutOff();
      const first = codeOf(tx.get("first")).finally(() => cluster.network.heal());
      const second = tx.get("second");
      return [await first, String((await second)?.value)];
    });
    assert.equal(outcomes, ["UNAVAILABLE", "value"]);
  },
);

test.run();
