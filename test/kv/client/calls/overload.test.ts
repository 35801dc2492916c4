/** A client's calls arrive faster than they complete, for longer than its timeout. All times are simulated. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CallQueue } from "../../../../src/kv/client/calls/call-queue.ts";
import { KV_LOCK_WAIT } from "../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../src/kv/index.ts";
import { codeOf, simulated, throttle } from "../stage.ts";

/** These limits allow about 10 calls a second. */
const SLOW = { callsInFlight: 2, delayMs: 200 };

for (const [keys, keyOf] of [
  ["many keys", (ms: number) => `k${ms}`],
  ["one key", () => "k"],
] as const)
  simulated(
    `under overload, puts of ${keys} keep succeeding at almost the full rate`,
    async ({ connect, sleep }) => {
      const kv = connect("busy", { timeoutMs: 1_000 });
      throttle(kv, SLOW);
      const puts: Promise<boolean>[] = [];
      for (let ms = 0; ms < 6_000; ms += 50) {
        puts.push(kv.put(keyOf(ms), "v").then(Boolean, () => false));
        await sleep(50);
      }
      const successes = (await Promise.all(puts)).filter(Boolean).length;
      assert.ok(successes >= 48, `${successes} puts have succeeded in the time for 60`);
    },
  );

for (const [calls, write] of [
  ["additions", (kv: KvClient) => kv.add("k")],
  ["puts of one key", async (kv: KvClient) => (await kv.put("k", "v")).keyVersion],
] as const) {
  simulated(`late ${calls} are still sent, in order, when no other call waits`, async ({ connect }) => {
    const kv = connect("busy", { timeoutMs: 3_000 });
    throttle(kv, { ...SLOW, callsInFlight: 1 });
    const counts = Array.from({ length: 11 }, () => write(kv));
    assert.is(await codeOf(kv.get("k", { timeoutMs: 10 })), "UNAVAILABLE");
    for (const [at, count] of (await Promise.all(counts)).entries()) assert.is(count, at + 1);
  });

  simulated(`another call's short timeout lets no ${calls} overtake`, async ({ connect, sleep }) => {
    const kv = connect("busy", { timeoutMs: 3_000 });
    throttle(kv, { ...SLOW, callsInFlight: 1 });
    const older = Array.from({ length: 11 }, () => write(kv));
    assert.is(await codeOf(kv.get("k", { timeoutMs: 10 })), "UNAVAILABLE");
    await sleep(1_600);
    const younger = Array.from({ length: 8 }, () => write(kv));
    for (const [at, count] of (await Promise.all([...older, ...younger])).entries()) assert.is(count, at + 1);
  });
}

test("a call yields only a slot in which it cannot finish", async () => {
  const queue = new CallQueue({ nowMs: () => 0, after: () => () => {} }, 1);
  const admitted: string[] = [];
  queue.tryAdmit(0);
  const waits = Object.entries({ old: 200, young: 1_000, youngest: 1_000 }).map(([name, timeoutMs]) =>
    queue.wait(0, timeoutMs, undefined).then((isAdmitted) => isAdmitted && admitted.push(name)),
  );
  for (const tookMs of [300, 200, 2_000]) queue.release(0, -tookMs);
  await Promise.all(waits);
  assert.equal(admitted, ["young", "old", "youngest"]);
});

test("calls with mixed timeouts overtake in order of arrival", async () => {
  const queue = new CallQueue({ nowMs: () => 0, after: () => () => {} }, 1);
  const calls = Array.from({ length: 100 }, (_, at) => at);
  const isLate = (at: number): boolean => at % 3 === 0;
  const admitted: number[] = [];
  queue.tryAdmit(0);
  const waits = calls.map((at) =>
    queue.wait(0, isLate(at) ? 100 : 1_000 + (at % 7), undefined).then(() => admitted.push(at)),
  );
  for (const _ of calls) queue.release(0, -300);
  await Promise.all(waits);
  assert.equal(admitted, [...calls.filter((at) => !isLate(at)), ...calls.filter(isLate)]);
});

simulated("queued calls with different timeouts each end at their own time", async ({ kv }) => {
  throttle(kv, { callsInFlight: 1, delayMs: 3_000 });
  const admitted = kv.put("k", "v");
  const startMs = kv.core.world.nowMs();
  const endOf = async (timeoutMs: number): Promise<number> => {
    assert.is(await codeOf(kv.get("k", { timeoutMs })), "UNAVAILABLE");
    return Math.round((kv.core.world.nowMs() - startMs) / 100);
  };
  assert.equal(await Promise.all([3_000, 1_000, 2_000].map(endOf)), [27, 9, 18]);
  await admitted;
});

simulated("a timeout in the queue captures no stack trace, and other errors still do", async ({ kv }) => {
  throttle(kv, { ...SLOW, callsInFlight: 1 });
  const admitted = kv.put("k", "v");
  const error = await kv.get("k", { timeoutMs: 10 }).catch((error) => error);
  assert.is(error.code, "UNAVAILABLE");
  assert.not.match(error.stack, "\n");
  assert.match(new Error("later").stack!, "\n");
  await admitted;
});

simulated("a backlog of locks causes no outage report and no further requests", async ({ connect }) => {
  const outages: unknown[] = [];
  const kv = connect("busy", { timeoutMs: 1_000, onOutage: (error) => outages.push(error) });
  const sent = throttle(kv, SLOW);
  await Promise.all(
    Array.from({ length: 30 }, (_, at) => kv.withLock(`lock${at}`, async () => {}, { ttlMs: 2_000 })),
  );
  assert.equal(outages, []);
  assert.not(sent.includes(KV_LOCK_WAIT.name));
});

simulated("a lock that is cancelled in the call queue is never requested", async ({ kv, sleep }) => {
  const sent = throttle(kv, { ...SLOW, callsInFlight: 1 });
  const controller = new AbortController();
  const held = kv.lock("first");
  const cancelled = codeOf(kv.lock("second", { signal: controller.signal }));
  await sleep(10);
  controller.abort();
  assert.is(await cancelled, "ABORTED");
  await (await held).release();
  assert.equal(
    sent.filter((name) => name === "KV_LOCK"),
    ["KV_LOCK"],
  );
});

simulated("updates outlast a call queue that advances, but not an outage", async ({ connect, cluster }) => {
  const kv = connect("busy", { timeoutMs: 1_000 });
  throttle(kv, SLOW);
  const startUpdates = (): Promise<unknown>[] =>
    Array.from({ length: 30 }, (_, at) => kv.update((tx) => tx.get(`k${at}`)));
  await Promise.all(startUpdates());
  cluster.network.part(
    ["busy"],
    cluster.servers.map(({ address }) => address),
  );
  const startMs = kv.core.world.nowMs();
  assert.equal([...new Set(await Promise.all(startUpdates().map(codeOf)))], ["UNAVAILABLE"]);
  assert.ok(kv.core.world.nowMs() - startMs < 2_000);
});

test.run();
