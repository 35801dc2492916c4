/** The watchers of busy keys gather changes once watchers exceed their share of the time. Nobody else waits for that. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_LOCK_WAIT, type KvEvent, KvStatus, kvLockResCodec } from "../../../../src/kv/gen/kv.ts";
import {
  WATCH_GATHER_MAX_MS,
  WATCH_GATHER_MS,
  WATCH_STREAM_BURST_MS,
  WATCH_TIME_SHARE,
} from "../../../../src/kv/native/policy.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { callContext } from "../../../support/call-context.ts";
import { deleteKey } from "../../../support/store-calls.ts";
import { KvServiceBench as Bench, type Settled } from "../support/kv-service-bench.ts";

/** Sends one response in a turn that takes longer than streams may use. It also writes revision 1. */
async function exceedShare(bench: Bench, turnMs: number = 4 * WATCH_STREAM_BURST_MS): Promise<void> {
  bench.fill("a");
  await bench.watch({ from: 1 });
  bench.clock.standStill(turnMs);
  await bench.clock.advance(0);
}

/** Resolves with the revisions in a response, and with the time that passed until it was sent. */
async function timed(bench: Bench, response: Promise<Settled>): Promise<[number[], number]> {
  const beganMs = bench.clock.nowMs;
  const { result } = await bench.clock.complete(response, 1_000, "the watch has responded");
  return [result.ok.events.map(({ pair }: KvEvent) => pair.modRevision), bench.clock.nowMs - beganMs];
}

test("within their share, watchers get a stream of changes without delay", async () => {
  const bench = new Bench();
  for (let revision = 1; revision <= 3; revision++) {
    bench.fill("a");
    assert.equal(await timed(bench, bench.watch({ from: revision })), [[revision], 0]);
  }
});

test("a write that wakes one watcher uses none of the share, unlike one that wakes two", async () => {
  for (const [watchers, expectedMs] of [
    [1, 0],
    [2, WATCH_GATHER_MAX_MS],
  ] as const) {
    const bench = new Bench();
    const waiting = Array.from({ length: watchers }, () => bench.watch({ from: 1 }));
    await bench.clock.advance(1);
    bench.fill("a");
    await Promise.all(waiting);
    bench.clock.standStill(4 * WATCH_STREAM_BURST_MS);
    await bench.clock.advance(0);
    bench.fill("b");
    assert.equal(await timed(bench, bench.watch({ from: 2 })), [[2], expectedMs]);
  }
});

test("beyond their share, the polls of a stream end together, with the changes that came meanwhile", async () => {
  const bench = new Bench();
  await exceedShare(bench);
  const waiting = bench.watch({ from: 2 });
  await bench.clock.advance(1);
  bench.fill("b");
  await bench.clock.advance(1);
  const behind = bench.watch({ from: 2 });
  await bench.clock.advance(1);
  bench.fill("c");
  assert.equal(await timed(bench, waiting), [[2, 3], WATCH_GATHER_MAX_MS - 2]);
  assert.equal(await timed(bench, behind), [[2, 3], 0]);
});

test("a stream gathers until the excess is made up, but not for less than the minimum", async () => {
  for (const [excessMs, expectedMs] of [
    [3, 3 / WATCH_TIME_SHARE],
    [0.1, WATCH_GATHER_MS],
  ] as const) {
    const bench = new Bench();
    await exceedShare(bench, (WATCH_STREAM_BURST_MS + excessMs) / (1 - WATCH_TIME_SHARE));
    const [, waitedMs] = await timed(bench, bench.watch({ from: 1 }));
    assert.is(Math.round(waitedMs), expectedMs);
  }
});

test("an occasional change, and a poll that does not wait, are not delayed by streams", async () => {
  const bench = new Bench();
  await exceedShare(bench);
  const idle = bench.watch({ from: 2 });
  await bench.clock.advance(WATCH_GATHER_MS);
  bench.fill("b");
  assert.equal(await timed(bench, idle), [[2], 0]);
  assert.equal(await timed(bench, bench.watch({ from: 2, waitMs: 0 })), [[2], 0]);
  assert.equal(await timed(bench, bench.watch({ from: 2 })), [[2], WATCH_GATHER_MAX_MS]);
});

test("a lock that is released at once passes on without delay", async () => {
  const bench = new Bench();
  await exceedShare(bench);
  const { store } = bench.machine;
  const behind = Buffer.from("a");
  const ok = {
    held: false,
    ticket: 1,
    place: Buffer.from("b"),
    behind,
    validMs: 10_000,
    revision: 1,
  };
  const result = { status: KvStatus.KV_OK, ok };
  bench.answer = encodeXdr(kvLockResCodec, {
    header: { cluster: 1, server: 1, term: 1, revision: 1 },
    result,
  });
  const args = { place: ok.place, waitMs: 1_000 };
  const message = encodeXdr(KV_LOCK_WAIT.args, args);
  const waiting = bench.call("lockWait", args, callContext({ argBytes: message }));
  await bench.clock.advance(1);
  deleteKey(store, behind);
  bench.waiters.applied();
  await bench.clock.complete(waiting, 1_000, "the wait has ended");
  assert.is(bench.clock.nowMs, 1);
});

test.run();
