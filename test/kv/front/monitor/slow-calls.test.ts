/** One line about a slow call, with where its time went. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { describeSlowCall } from "../../../../src/cli/kv-server/call-log.ts";
import { Meters } from "../../../../src/kv/front/monitor/meters.ts";
import { type SlowCall, SlowCalls } from "../../../../src/kv/front/monitor/slow-calls.ts";
import { TimeSpent } from "../../../../src/kv/front/monitor/time-spent.ts";
import { KvStatus, KvWhen, kvPutArgsCodec } from "../../../../src/kv/gen/kv.ts";
import type { CallContext } from "../../../../src/oncrpc/procedure.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

const PUT = {
  session: new Uint8Array(8),
  sequence: 0,
  key: Buffer.from("user/7\x1b"),
  value: Buffer.from("secret"),
  condition: { when: KvWhen.KV_ALWAYS },
} as const;
const context = { peer: "10.0.0.7:5000", argBytes: encodeXdr(kvPutArgsCodec, PUT) } as CallContext;
const done = { result: { status: KvStatus.KV_OK } };

class Bench {
  readonly time: SimulatedClock = new SimulatedClock();
  readonly told: SlowCall[] = [];
  readonly meters: Meters;

  constructor() {
    const clock = new ProcessClock(this.time, 0);
    const timeSpent = new TimeSpent();
    const slow = new SlowCalls(clock, timeSpent, (call) => this.told.push(call));
    this.meters = new Meters(clock, timeSpent, slow.noted);
  }

  /** A put that takes so long. */
  async put(ms: number, meanwhile: () => unknown = () => {}): Promise<void> {
    const counter = this.meters.counterOf("put");
    const beganMs = counter.began();
    await this.time.advance(ms);
    await meanwhile();
    counter.ended(beganMs, done, context);
    await this.time.advance(0);
  }
}

test("the line names the key, who called, and how long the call waited for what; never the value", async () => {
  const bench = new Bench();
  await bench.put(99);
  assert.is(bench.told.length, 0);
  await bench.put(70, async () => {
    const ends = [bench.meters.onLogSync(), bench.meters.onLogSync()];
    await bench.time.advance(180);
    for (const end of ends) end();
  });
  assert.is(
    describeSlowCall(bench.told[0]!),
    'slow: put "user/7\\u001b" from 10.0.0.7:5000: KV_OK after 250 ms: 180 ms this server\'s disk, 70 ms elsewhere (other servers, the network, a busy machine)',
  );
});

test("an election that a call had to wait for is named", async () => {
  const bench = new Bench();
  bench.meters.follows(1);
  bench.meters.follows(0);
  await bench.put(400, () => bench.meters.follows(2));
  assert.is(bench.told[0]!.spent.leaderless, 400);
  assert.is(bench.meters.leaderChanges, 1);
});

test("a call that is given up while nobody leads has waited for a leader", async () => {
  const bench = new Bench();
  bench.meters.follows(1);
  await bench.put(3_000);
  assert.is(bench.told[0]!.spent.leaderless, 0);
  bench.meters.follows(0);
  await bench.put(3_000);
  assert.is(bench.told[1]!.spent.leaderless, 3_000);
});

test("a call that is given up while the disk hangs has waited for the disk", async () => {
  const bench = new Bench();
  bench.meters.onLogSync();
  await bench.put(3_000);
  assert.is(bench.told[0]!.spent.disk, 3_000);
});

test("how servers look after each other is no news, and takes no place of calls that somebody waits for", async () => {
  const bench = new Bench();
  const counter = bench.meters.counterOf("metrics");
  const beganMs = counter.began();
  await bench.time.advance(500);
  counter.ended(beganMs, done, context);
  await bench.time.advance(0);
  await bench.put(200);
  assert.equal(
    bench.told.map(({ name, others }) => [name, others]),
    [["put", 0]],
  );
});

test("when all calls are slow, few are told of, and the rest is counted", async () => {
  const bench = new Bench();
  for (let i = 0; i < 3_000; i++) await bench.put(200);
  const { told } = bench;
  assert.ok(told.length > 3 && told.length < 12, `${told.length} lines in 10 minutes`);
  assert.is(told[1]!.others, 4);
});

test("a slow call whose causes add up to more than its duration is marked as overlapping", () => {
  const spent = { disk: 31, busy: 82, leaderless: 277 };
  const call = {
    name: "get",
    touched: {},
    peer: "a:1",
    outcome: KvStatus.KV_OK,
    spent,
    held: [],
    others: 0,
  } as const;
  assert.match(describeSlowCall({ ...call, ms: 315 }), "overlap");
  assert.not.match(describeSlowCall({ ...call, ms: 400 }), "overlap");
});

test("a slow write names the cause for which writes were held back, instead of blaming other servers", () => {
  const spent = { disk: 10, busy: 0, leaderless: 0 };
  const held = [["history_removal", 290]] as const;
  const call = {
    name: "put",
    touched: {},
    peer: "a:1",
    outcome: KvStatus.KV_OK,
    spent,
    held,
    others: 0,
  } as const;
  assert.match(
    describeSlowCall({ ...call, ms: 300 }),
    /disk, 290 ms waiting for the removal of old history$/,
  );
});

test.run();
