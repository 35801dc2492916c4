import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Refused } from "../../../src/kv/etcd/errors.ts";
import { EtcdCall } from "../../../src/kv/etcd/etcd-call.ts";
import { READS_IN_FLIGHT, RESULT_WINDOW_BYTES, UNREAD_AFTER_MS } from "../../../src/kv/etcd/policy.ts";
import { ResultBudget, type ResultClaim } from "../../../src/kv/etcd/result-budget.ts";
import type { Demand } from "../../../src/kv/etcd/result-sizes.ts";
import { UnreadResults } from "../../../src/kv/etcd/unread-results.ts";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { ProcessClock, SimulatedClock } from "../../support/simulated/clock.ts";

const MIB = 1 << 20;
const TIMEOUT_MS = 1_000;
const GET: Demand = { kind: "pair", pairs: 1 };
/** The number of reads of the largest value that fit into the window, including the one that may exceed it. */
const LARGE_READS = RESULT_WINDOW_BYTES / MIB;

interface Connection {
  readonly turns: { readonly isThrottled: boolean };
}

function newConnection(): Connection {
  return { turns: { isThrottled: false } };
}

interface Read {
  readonly call: EtcdCall;
  readonly claim: ResultClaim;
  failure?: Refused;
}

class Bench {
  readonly time = new SimulatedClock();
  readonly clock = new ProcessClock(this.time, 0);
  readonly budget: ResultBudget;
  readonly unread = new UnreadResults(this.clock);
  readonly reads: Read[] = [];

  constructor(distanceMs = 0) {
    this.budget = new ResultBudget({ clock: this.clock, distanceMs });
  }

  get running(): Read[] {
    return this.reads.filter(({ claim }) => claim.reservedBytes > 0 && !claim.hasEnded);
  }

  /** Starts reads, by default each on a connection of its own. */
  start(count: number, connection?: Connection, demand: Demand = GET): Read[] {
    return Array.from({ length: count }, () => {
      const call = new EtcdCall(this.clock, TIMEOUT_MS);
      const claim = this.budget.claimFor(call, {
        budget: connection ?? newConnection(),
      });
      call.claim = claim;
      const read: Read = { call, claim };
      this.reads.push(read);
      claim.reserve(demand)?.catch((error: Refused) => {
        read.failure = error;
      });
      return read;
    });
  }

  finish(reads: readonly Read[], bytes: number): void {
    for (const { claim } of reads) {
      this.budget.settle(claim, GET, bytes);
      this.budget.end(claim);
    }
  }

  /** Finishes a call whose client does not read the reply until `release` is called. */
  leaveUnread(call: EtcdCall, value: Uint8Array, budget = newConnection()) {
    const reply = { response: { result: { status: KvStatus.KV_OK as KvStatus, value } }, release: () => {} };
    if (call.claim !== undefined) this.budget.settle(call.claim, GET, value.length);
    const onRelease = (listener: () => void): void => {
      reply.release = listener;
    };
    this.unread.add(reply.response, call, { reservation: { onRelease }, budget } as never);
    return reply;
  }
}

test("earlier small reads do not let a burst exceed the window", () => {
  const bench = new Bench();
  for (let at = 0; at < 900; at++) bench.finish(bench.start(1), 0);
  bench.start(900);
  while (bench.running.length > 0) {
    assert.ok(bench.running.length <= LARGE_READS);
    bench.finish(bench.running, MIB);
  }
  assert.equal([bench.budget.waitingCalls, bench.budget.memoryBytes], [0, 0]);
});

test("competing small reads open the window as far as the distance to etcd requires, until they stop", async () => {
  for (const [distanceMs, reads] of [
    [0, READS_IN_FLIGHT.least],
    [20, 20 * READS_IN_FLIGHT.perRoundTripMs],
  ] as const) {
    const bench = new Bench(distanceMs);
    bench.start(3_000);
    for (let round = 0; round < 3; round++) bench.finish(bench.running, 100);
    const { length } = bench.running;
    assert.ok(length >= reads && length < 1.5 * reads, `${length} reads`);
    while (bench.running.length > 0) bench.finish(bench.running, 100);
    await bench.time.advance(5_000);
    bench.start(900);
    assert.is(bench.running.length, LARGE_READS);
  }
});

test("a sustained load of small reads ends up not waiting", () => {
  const bench = new Bench();
  bench.start(500);
  for (let round = 0; round < 30; round++) {
    const { running } = bench;
    bench.finish(running, 100);
    bench.start(running.length);
  }
  assert.is(bench.budget.waitingCalls, 0);
});

test("the wait for room does not use up a call's timeout", async () => {
  const bench = new Bench();
  const last = bench.start(LARGE_READS + 1).at(-1)!;
  await bench.time.advance(TIMEOUT_MS / 2);
  bench.finish(bench.running, MIB);
  await bench.time.advance(0);
  assert.equal([bench.running.length, last.call.leftMs], [1, TIMEOUT_MS]);
});

test("a call is refused before its client abandons it, and its retry keeps the turn", async () => {
  const bench = new Bench();
  const connection = newConnection();
  bench.start(LARGE_READS + 1, newConnection());
  bench.start(1);
  const [first] = bench.start(1, connection);
  await bench.time.advance(TIMEOUT_MS / 2);
  bench.finish(bench.running.slice(0, 1), MIB);
  bench.start(100);
  await bench.time.advance(TIMEOUT_MS / 2 - 1);
  assert.is(first!.failure?.status, KvStatus.KV_BUSY);
  const [retry] = bench.start(1, connection);
  bench.start(100);
  bench.finish(bench.running.slice(0, 3), MIB);
  assert.ok(bench.running.includes(retry!));
});

test("waiting calls fail if etcd does not respond", async () => {
  const bench = new Bench();
  const last = bench.start(100).at(-1)!;
  await bench.time.advance(TIMEOUT_MS + 200);
  assert.equal([last.failure?.status, bench.budget.waitingCalls], [KvStatus.KV_UNAVAILABLE, 0]);
});

test("another client's read does not wait for a burst, whether of one connection or of many", () => {
  for (const connection of [newConnection(), undefined]) {
    const bench = new Bench();
    bench.start(900, connection);
    const [small] = bench.start(1);
    bench.finish(bench.running.slice(0, 3), MIB);
    assert.ok(bench.running.includes(small!));
  }
});

test("a key that was small does not wait for a burst that began before it and continues after it", () => {
  const bench = new Bench();
  const demand = { ...GET, key: Buffer.from("flag") };
  const { claim } = bench.start(1, undefined, demand)[0]!;
  bench.budget.settle(claim, demand, 100);
  bench.budget.end(claim);
  bench.start(450);
  const [small] = bench.start(1, undefined, demand);
  bench.start(450);
  bench.finish(bench.running.slice(0, 3), MIB);
  assert.ok(bench.running.includes(small!));
});

test("calls that need more room while they hold some all finish", () => {
  const bench = new Bench();
  const steps = new Map(bench.start(100).map((read) => [read, 30]));
  while (bench.running.length > 0) {
    for (const read of bench.running) {
      bench.budget.settle(read.claim, GET, MIB);
      steps.set(read, steps.get(read)! - 1);
      if (steps.get(read) === 0) bench.budget.end(read.claim);
      else void read.claim.reserve(GET);
      assert.ok(bench.budget.memoryBytes <= 2 * (RESULT_WINDOW_BYTES + 31 * MIB));
    }
  }
  assert.ok([...steps.values()].every((left) => left === 0));
});

test("a client that does not read gives up its room, and gets more only when it reads again", async () => {
  const bench = new Bench();
  bench.start(LARGE_READS + 1, newConnection());
  const replies = bench.running.map(({ call }) => bench.leaveUnread(call, new Uint8Array(MIB)));
  const others = bench.start(5);
  await bench.time.advance(2 * UNREAD_AFTER_MS);
  assert.ok(bench.running.length === 5 && others.every((read) => bench.running.includes(read)));
  assert.is(bench.unread.memoryBytes, LARGE_READS * MIB);
  for (const { release } of replies) release();
  assert.equal([bench.running.length, bench.unread.memoryBytes], [6, 0]);
});

test("a result that waits only for CPU time keeps its room", async () => {
  const bench = new Bench();
  bench.start(100);
  for (const { call } of bench.running)
    bench.leaveUnread(call, new Uint8Array(MIB), { turns: { isThrottled: true } });
  await bench.time.advance(4 * UNREAD_AFTER_MS);
  assert.equal([bench.running.length, bench.unread.memoryBytes], [0, 0]);
});

test("the largest unread results are dropped at their limit, and a shared value counts once", async () => {
  const bench = new Bench();
  bench.unread.fitInto(2 * MIB);
  const newCall = (): EtcdCall => new EtcdCall(bench.clock, TIMEOUT_MS);
  const shared = new Uint8Array(MIB);
  const watchers = Array.from({ length: 3_000 }, () => bench.leaveUnread(newCall(), shared));
  const read = bench.leaveUnread(newCall(), new Uint8Array(2 * MIB));
  const write = bench.leaveUnread(Object.assign(newCall(), { mayBeApplied: true }), new Uint8Array(2 * MIB));
  await bench.time.advance(2 * UNREAD_AFTER_MS);
  assert.ok(watchers.every(({ response }) => response.result.status === KvStatus.KV_OK));
  assert.equal(
    [read.response.result.status, write.response.result.status, bench.unread.memoryBytes],
    [KvStatus.KV_BUSY, KvStatus.KV_UNCERTAIN, MIB],
  );
});

test.run();
