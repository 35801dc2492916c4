/** Many updates of one key in one client (rules 16.5 and 16.6). All times are simulated. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvCallOptions, KvClient } from "../../../../src/kv/index.ts";
import { codeOf, simulated, throttle } from "../stage.ts";

/** Adds 1 to a key, and returns how many runs that needed. `work` gets the number of each run. */
function increment(kv: KvClient, work?: (run: number) => unknown, options?: KvCallOptions): Promise<number> {
  let runs = 0;
  return kv.update(async (tx) => {
    const pair = await tx.get("n");
    runs += 1;
    await work?.(runs);
    tx.put("n", String(Number(pair?.value ?? 0) + 1));
    return runs;
  }, options);
}

const hangInTurn = (run: number): unknown => run === 2 && new Promise(() => {});

simulated(
  "a backlog of many timeouts needs two runs and one commit for each update",
  async ({ connect, warnings }) => {
    const kv = connect("busy", { timeoutMs: 500 });
    const sent = throttle(kv, { callsInFlight: 5, delayMs: 30 });
    const runs = await Promise.all(Array.from({ length: 60 }, () => increment(kv)));
    assert.is(Math.max(...runs), 2);
    assert.is(sent.filter((name) => name === "KV_TXN").length, 60);
    assert.equal(warnings, []);
  },
);

simulated("a turn that is spent behind other calls makes no waiter read again", async ({ connect }) => {
  const kv = connect("busy", { timeoutMs: 500 });
  throttle(kv, { callsInFlight: 1, delayMs: 30 });
  const runs = await Promise.all(Array.from({ length: 60 }, () => increment(kv)));
  const repeated = runs.filter((count) => count > 2).length;
  assert.ok(repeated <= 5, `${repeated} updates have run more than twice`);
});

simulated(
  "stuck callbacks delay the other updates by one timeout in all, with one warning",
  async ({ connect, warnings }) => {
    const kv = connect("busy", { timeoutMs: 500 });
    throttle(kv, { callsInFlight: 1, delayMs: 0 });
    const startMs = kv.core.world.nowMs();
    const first = increment(kv);
    for (let stuck = 0; stuck < 3; stuck++) void increment(kv, hangInTurn);
    const runs = await Promise.all([first, ...Array.from({ length: 20 }, () => increment(kv))]);
    assert.is(Math.max(...runs), 3);
    assert.ok(kv.core.world.nowMs() - startMs < 1_000);
    assert.equal(warnings, ["SUNDIAL_UPDATE_STALLED"]);
  },
);

simulated("callbacks that wait in one pool for many timeouts run twice each", async ({ connect, sleep }) => {
  const kv = connect("busy", { timeoutMs: 500 });
  let pool: Promise<unknown> = Promise.resolve();
  const query = (): Promise<unknown> => {
    pool = pool.then(() => sleep(50));
    return pool;
  };
  const runs = await Promise.all(
    Array.from({ length: 40 }, () => increment(kv, (run) => run <= 2 && query())),
  );
  assert.is(Math.max(...runs), 2);
});

simulated("a second stall does not make the same updates start again", async ({ connect }) => {
  const kv = connect("busy", { timeoutMs: 500 });
  throttle(kv, { callsInFlight: 1, delayMs: 0 });
  void increment(kv);
  void increment(kv, hangInTurn);
  void increment(kv);
  void increment(kv, (run) => run === 3 && new Promise(() => {}));
  const runs = await Promise.all(Array.from({ length: 5 }, () => increment(kv)));
  assert.is(Math.max(...runs), 3);
});

simulated("steady arrivals do not prolong the turns of stuck callbacks", async ({ connect, sleep }) => {
  const kv = connect("busy", { timeoutMs: 500 });
  throttle(kv, { callsInFlight: 1, delayMs: 0 });
  void increment(kv);
  for (let stuck = 0; stuck < 3; stuck++) void increment(kv, hangInTurn);
  const startMs = kv.core.world.nowMs();
  const delayMs = increment(kv).then(() => kv.core.world.nowMs() - startMs);
  const arrivals: Promise<number>[] = [];
  for (let ms = 0; ms < 1_500; ms += 50) {
    arrivals.push(increment(kv, () => sleep(60)));
    await sleep(50);
  }
  await Promise.all(arrivals);
  assert.ok((await delayMs) < 1_000);
});

simulated("a deadline, a cancellation and close() each end the wait for a turn", async ({ kv, warnings }) => {
  throttle(kv, { callsInFlight: 1, delayMs: 0 });
  const controller = new AbortController();
  void increment(kv);
  void increment(kv, hangInTurn);
  const cancelled = codeOf(increment(kv, undefined, { signal: controller.signal }));
  const closed = codeOf(increment(kv));
  assert.is(await codeOf(increment(kv, undefined, { timeoutMs: 500 })), "UNAVAILABLE");
  controller.abort();
  assert.is(await cancelled, "ABORTED");
  kv.close();
  assert.is(await closed, "CLOSED");
  assert.equal(warnings, []);
});

simulated("under overload, updates with a deadline keep committing", async ({ kv, sleep }) => {
  const updates: Promise<boolean>[] = [];
  for (let ms = 0; ms < 5_000; ms += 25) {
    updates.push(increment(kv, () => sleep(50), { timeoutMs: 1_000 }).then(Boolean, () => false));
    await sleep(25);
  }
  const commits = (await Promise.all(updates)).filter(Boolean).length;
  assert.ok(commits >= 80, `${commits} updates have committed in the time for 100`);
});

test.run();
