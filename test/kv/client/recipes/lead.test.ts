import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvLostError, KvUnavailableError } from "../../../../src/kv/index.ts";
import { codeOf, simulated } from "../stage.ts";

simulated(
  "a candidate outlasts outages before its first contact and during its callback",
  async ({ cluster, kv, sleep, cutOff }) => {
    const outage = (): void => {
      cutOff();
      void sleep(25_000).then(() => cluster.network.heal());
    };
    let runs = 0;
    const work = async (): Promise<number> => {
      if (++runs === 1) outage();
      await kv.get("k", { timeoutMs: runs === 1 ? 500 : 10_000 });
      return runs;
    };
    outage();
    assert.is(await kv.lead("locks/cron", work), 2);
  },
);

simulated(
  "a fenced write that reveals a loss leads to a new term with a new fencing token",
  async ({ kv, other }) => {
    const tickets: number[] = [];
    const leading = kv.lead("locks/cron", async (lock) => {
      if (tickets.push(lock.ticket) === 1) await other.delete(lock.place);
      await kv.txn().if(lock.place).exists().put("k", "text").commit();
      await kv.add("k");
    });
    assert.is(await codeOf(leading), "INVALID");
    assert.ok(tickets.length === 2 && tickets[1]! > tickets[0]!);
  },
);

simulated(
  "at shutdown, a leader keeps its lock until its callback ends, and then hands over",
  async ({ cluster, kv, other, sleep }) => {
    const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      await once(signal, "abort");
      await sleep(4_000);
      await kv.add("done");
      signal.throwIfAborted();
    };
    const leading = kv.lead("locks/cron", work, { ttlMs: 2_000 });
    await sleep(500);
    const startMs = cluster.clock.nowMs;
    const results = await Promise.all([
      other.lead("locks/cron", () => other.count({ prefix: "done" })),
      leading,
      kv.shutdown(),
    ]);
    assert.equal(results, [1, undefined, undefined]);
    assert.ok(cluster.clock.nowMs - startMs < 5_000);
  },
);

simulated(
  "a leader that deletes every listed key is warned that it has released its lock",
  async ({ kv, warnings }) => {
    await kv.lead("cache", async (lock) => {
      for await (const { key } of kv.scan({ prefix: "cache/", withLocks: true })) await kv.delete(key);
      assert.not.ok(lock.isHeld);
    });
    assert.equal(warnings, ["SUNDIAL_LOCK_DELETED"]);
  },
);

simulated(
  "a full store delays only a candidate with a large value",
  async ({ kv, other, sleep, warnings }) => {
    await other.put("large", "x".repeat(5_000));
    await other.changeSettings({ quotaBytes: 4_000 });
    assert.is(await kv.lead("locks/cron", async () => "small"), "small");
    const leading = kv.lead("locks/cron", () => kv.get("large"), { value: "v".repeat(1_000) });
    await sleep(2_000);
    await other.delete("large");
    assert.equal([await leading, warnings], [undefined, ["SUNDIAL_NO_SPACE"]]);
  },
);

simulated(
  "an inner loss or a wrapped outage starts another term, with a warning",
  async ({ kv, warnings }) => {
    const cause = new KvUnavailableError("no quorum", []);
    const circular = new Error("a bug");
    circular.cause = circular;
    const errors = [
      new KvLostError("an inner lock"),
      new Error("wrapped", { cause }),
      new AggregateError([cause]),
      circular,
    ];
    const leading = kv.lead("locks/cron", () => Promise.reject(errors.shift()));
    assert.is(await leading.catch((error: unknown) => error), circular);
    assert.equal(warnings, Array(3).fill("SUNDIAL_LEADER_FAILED"));
  },
);

simulated(
  "an error inside an inner lock starts another term only if that lock was lost",
  async ({ kv, other }) => {
    const bug = new Error("a bug");
    let runs = 0;
    const leading = kv.lead("locks/cron", () =>
      kv.withLock("locks/inner", async ({ place }) => {
        if (++runs === 1) await other.delete(place);
        await kv.txn().if(place).exists().put("fenced", "1").commit();
        throw bug;
      }),
    );
    assert.is(await leading.catch((error: unknown) => error), bug);
    assert.is(runs, 2);
  },
);

simulated("failures after a loss and during a shutdown cause warnings", async ({ kv, other, warnings }) => {
  let runs = 0;
  await kv.lead("locks/cron", async (lock) => {
    if (++runs === 1) {
      await other.delete(lock.place);
      throw new TypeError("a bug");
    }
    void kv.shutdown();
    await kv.lock("locks/save");
  });
  assert.equal(warnings, Array(2).fill("SUNDIAL_LEADER_FAILED"));
});

simulated(
  "a callback that obeys either signal ends without an error or a warning",
  async ({ kv, sleep, warnings }) => {
    const stop = new AbortController();
    const work = async (): Promise<void> => {
      stop.abort(new Error("the caller's reason"));
      stop.signal.throwIfAborted();
    };
    await kv.lead("locks/cron", work, { signal: stop.signal });
    await kv.lead("locks/cron", async ({ signal }) => {
      void sleep(500).then(() => kv.shutdown());
      await kv.watch({ key: "quiet", signal }).next();
    });
    assert.equal(warnings, []);
  },
);

simulated(
  "a callback that outlasts its lock by 5 s causes one warning",
  async ({ kv, other, sleep, warnings }) => {
    const overrun = (ms: number): Promise<string> =>
      codeOf(
        kv.withLock("locks/job", async ({ place, signal }) => {
          await other.delete(place);
          await once(signal, "abort");
          await sleep(ms);
        }),
      );
    assert.is(await overrun(4_000), "GONE");
    await sleep(10_000);
    assert.equal(warnings, []);
    await overrun(30_000);
    assert.equal(warnings, ["SUNDIAL_LOCK_LOST"]);
  },
);

test.run();
