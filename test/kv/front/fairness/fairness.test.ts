/** The budgets on a real RPC server, with a clock that advances only when a handler or the test says so. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Fairness } from "../../../../src/kv/front/fairness/fairness.ts";
import { withHandlers } from "../../../../src/kv/front/guard.ts";
import { TimeSpent } from "../../../../src/kv/front/monitor/time-spent.ts";
import { WriteWaitMeter } from "../../../../src/kv/front/monitor/write-wait-meter.ts";
import { PROMPT_REFUSALS, SENDING_BYTES_MAX, SLICE_MS, TURN_MS } from "../../../../src/kv/front/policy.ts";
import { KV_NULL, KV_VALUE_MAX, KvOpKind, KvStatus, KvV1Client, KvWhen } from "../../../../src/kv/gen/kv.ts";
import { handlersFrom, kvService } from "../../../../src/kv/protocol/handlers.ts";
import { type KvName, NAMES, nameOf, PROCEDURES } from "../../../../src/kv/protocol/procedures.ts";
import { refusal } from "../../../../src/kv/protocol/refusal.ts";
import {
  type ByteStream,
  type CallContext,
  memoryTransport,
  type Procedure,
  RpcClient,
  RpcServer,
} from "../../../../src/oncrpc/index.ts";
import { EncodedResult, LateResult } from "../../../../src/oncrpc/late-result.ts";
import { encodeXdr, varOpaqueCodec, voidCodec } from "../../../../src/xdr/index.ts";
import { Dice } from "../../../faults/simulation/dice.ts";
import { CallDrawer, Taste } from "../../../faults/simulation/extremes/call-drawer.ts";
import { emptyState } from "../../../faults/simulation/extremes/model-state.ts";
import { eventually } from "../../../support/eventually.ts";

const header = { cluster: 1, server: 1, term: 1, revision: 1 };
/** Stands for any answer of the engine. */
const SERVED = { header, result: refusal(KvStatus.KV_INVALID) };
const KEY = Buffer.from("key");
const GET = { key: KEY, revision: 0, consistency: 0 } as const;
const PUT = {
  session: Buffer.alloc(8),
  sequence: 0,
  key: KEY,
  value: KEY,
  condition: { when: KvWhen.KV_ALWAYS },
};
const LARGE_PUT = { ...PUT, value: Buffer.alloc(KV_VALUE_MAX) };
const WATCH = {
  cluster: 0,
  from: 1,
  spans: [{ start: KEY, end: KEY }],
  flags: 0,
  waitMs: 60_000,
  gatherMs: 0,
};
const LARGE_WATCH = {
  ...WATCH,
  spans: Array(64).fill({ start: Buffer.alloc(4096), end: Buffer.alloc(4096) }),
};

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const until = (what: string, isSo: () => boolean) => eventually(what, () => isSo() || undefined);

class Bench {
  nowMs = 0;
  isGateway = false;
  /** The most time that has passed between two turns of the event loop. */
  longestTurnMs = 0;
  readonly throttled = { cpu: 0, memory: 0, queue: 0, refused: 0 };
  readonly named: string[] = [];
  readonly timers: (() => void)[] = [];
  /** The calls that have reached the engine and wait there. */
  readonly started: { peer: string; sequence: number; finish: () => void }[] = [];
  readonly fairness: Fairness;
  private readonly server: RpcServer;
  private readonly clients: RpcClient[] = [];
  private turnStartMs = 0;

  /** By default, a call waits in the engine until the test finishes it. */
  engine = (_name: KvName, { peer }: CallContext, { sequence }: { sequence: number }): unknown =>
    new Promise((resolve) => this.started.push({ peer, sequence, finish: () => resolve(SERVED) }));

  readonly writeWaits = new WriteWaitMeter({ nowMs: () => this.nowMs }, new TimeSpent());

  constructor() {
    this.fairness = new Fairness({
      clock: {
        nowMs: () => this.nowMs,
        timeOfDayMs: () => this.nowMs,
        after: (_, callback) => {
          this.timers.push(callback);
          return () => {};
        },
        endOfTurn: (callback) =>
          setImmediate(() => {
            this.turnStartMs = this.nowMs;
            callback();
          }),
      },
      meters: this,
      clients: { add() {}, remove() {} },
      queueTimeoutMs: 3_000,
      poolBytes: 32 << 20,
      header: () => header,
      isEager: () => this.isGateway,
      onHeavyClient: (client) => this.named.push(client),
    });
    const engine = kvService(
      handlersFrom((name) => (args, context) => this.engine(name, context as CallContext, args)),
    );
    const service = withHandlers(engine, (proc, { handler }) =>
      this.fairness.admitting(nameOf(proc)!, handler),
    );
    this.server = new RpcServer({
      services: [service],
      budgetFor: this.fairness.budgetFor,
      limits: { closeTimeoutMs: 1 },
    });
  }

  get heldBytes(): number {
    return this.fairness.activePool.usedBytes + this.fairness.pollingPool.usedBytes;
  }

  /** Uses one millisecond of CPU time, and returns `result`. */
  work<T>(result: T): T {
    this.nowMs += 1;
    this.longestTurnMs = Math.max(this.longestTurnMs, this.nowMs - this.turnStartMs);
    return result;
  }

  get unreadBytes(): number {
    return this.server.buffers.unread.usedBytes;
  }

  fireTimers(): void {
    for (const timer of this.timers.splice(0)) timer();
  }

  rpc(peer: string): RpcClient {
    const client = new RpcClient(memoryTransport((stream) => this.server.serve(stream), { peer }));
    this.clients.push(client);
    return client;
  }

  kv(peer: string): KvV1Client {
    return new KvV1Client(this.rpc(peer));
  }

  /** Returns a client whose connection takes no response. */
  deaf(peer: string): KvV1Client {
    const serve = (stream: ByteStream) => this.server.serve(Object.assign(stream, { write: () => false }));
    const client = new RpcClient(memoryTransport(serve, { peer }));
    this.clients.push(client);
    return new KvV1Client(client);
  }

  async close(): Promise<void> {
    for (const client of this.clients) client.close();
    await this.server.close();
  }
}

function benchTest(title: string, body: (bench: Bench) => Promise<void>): void {
  test(title, async () => {
    const bench = new Bench();
    await body(bench).finally(() => bench.close());
  });
}

for (const name of NAMES) {
  benchTest(
    `${name}: starting and replying take CPU slices, and the call holds memory until its reply`,
    async (bench) => {
      const dice = new Dice(1, name);
      const args = new CallDrawer(dice, new Taste(dice, 1 << 13), emptyState).args(name);
      const procedure = { ...PROCEDURES[name].call, result: voidCodec } as Procedure<unknown, void>;
      const barrier = until("a call has started", () => bench.nowMs > 0);
      let leastHeldBytes = Number.POSITIVE_INFINITY;
      const reply = new LateResult(() => {
        leastHeldBytes = Math.min(leastHeldBytes, bench.heldBytes);
        return bench.work(new EncodedResult(new Uint8Array(0)));
      });
      bench.engine = () => bench.work(barrier.then(() => reply));
      const client = bench.rpc("heavy");
      await Promise.all(times(400, () => client.call(procedure, args)));
      // Renewals may overtake, but only a limited number in each turn.
      const urgentMs = name === "leaseRenew" || name === "lockWait" ? 128 : 0;
      assert.ok(bench.longestTurnMs <= SLICE_MS + urgentMs, `a turn took ${bench.longestTurnMs} ms`);
      assert.ok(leastHeldBytes > 0);
      assert.is(bench.heldBytes, 0);
    },
  );
}

benchTest(
  "a quiet client is served between the slices of many heavy connections, which are named once",
  async (bench) => {
    bench.engine = () => bench.work(SERVED);
    const quiet = bench.kv("quiet:1");
    const heavy = times(40, (port) => bench.kv(`heavy:${port}`));
    const load = Promise.all(heavy.flatMap((client) => times(50, () => client.get(GET))));
    while (bench.nowMs < 200) await new Promise(setImmediate);
    const startMs = bench.nowMs;
    await quiet.get(GET);
    assert.ok(bench.nowMs - startMs <= 3 * TURN_MS, `it waited ${bench.nowMs - startMs} ms`);
    await load;
    assert.is(bench.longestTurnMs, TURN_MS);
    assert.equal(bench.named, ["heavy"]);
  },
);

benchTest("a small read does not wait for a fleet whose first reads are all costly", async (bench) => {
  const barrier = new Promise(setImmediate);
  let made = 0;
  bench.engine = async (_name, { peer }) => {
    await barrier;
    // Even starting a call takes some time, which makes the newest caller look heaviest.
    if (peer === "late") bench.nowMs += 0.01;
    return new LateResult(() => {
      made += 1;
      return peer === "late" ? SERVED : bench.work(SERVED);
    });
  };
  const fleet = Promise.all(times(500, (at) => bench.kv(`fleet:${at}`).get(GET)));
  while (made < 20) await new Promise(setImmediate);
  await bench.kv("late").get(GET);
  assert.ok(made < 100, `it waited for ${made} responses`);
  await fleet;
});

benchTest("a renewal overtakes the waiting calls of its own connection", async (bench) => {
  bench.engine = async () => new LateResult(() => bench.work(SERVED));
  const client = bench.kv("heavy");
  const load = Promise.all(times(1_500, () => client.get(GET)));
  await client.leaseRenew({ leases: [Buffer.alloc(8)] });
  await client.lockWait({ place: KEY, waitMs: 0 });
  assert.ok(bench.nowMs < 50, `they waited ${bench.nowMs} ms`);
  await load;
});

benchTest("the connection of another server is never throttled", async (bench) => {
  bench.engine = (_, context) => bench.work(context.keepConnection!());
  const peer = bench.rpc("server");
  await Promise.all(times(100, () => peer.call(KV_NULL, undefined)));
  assert.is(bench.throttled.cpu, 0);
});

benchTest(
  "large writes get backpressure and keep their order, while a small write passes them",
  async (bench) => {
    const load = ["a", "b"].flatMap((peer) => {
      const client = bench.kv(peer);
      return times(8, (sequence) => client.put({ ...(sequence === 7 ? PUT : LARGE_PUT), sequence }));
    });
    await until("both connections wait", () => bench.throttled.memory === 2);
    const largeWrites = bench.started.length;
    assert.ok(largeWrites <= 4);
    load.push(bench.kv("quiet").put(PUT));
    await until("the small write has started", () => bench.started.length > largeWrites);
    assert.is(bench.started[largeWrites]!.peer, "quiet");
    for (let at = 0; at < load.length; at++)
      (await eventually("the next call starts", () => bench.started[at])).finish();
    for (const response of await Promise.all(load)) assert.equal(response, SERVED);
    const order = bench.started.filter(({ peer }) => peer === "b").map(({ sequence }) => sequence);
    assert.equal(
      order,
      times(8, (at) => at),
    );
  },
);

benchTest("a connection fills the engine only while no other connection is active", async (bench) => {
  const [quiet, heavy] = [bench.kv("quiet"), bench.kv("heavy")];
  void Promise.allSettled([quiet.put(PUT), ...times(1_000, () => heavy.put(PUT))]);
  await until("all calls have arrived", () => bench.started.length + bench.throttled.queue === 1_001);
  assert.ok(bench.started.length <= 256, `${bench.started.length} calls have started`);
  bench.nowMs += 1_000;
  bench.started[0]!.finish();
  await until("the other calls have started", () => bench.started.length === 1_001);
});

benchTest("a light client that has fallen behind does not wait for large writes", async (bench) => {
  const [quiet, heavy] = [bench.kv("quiet"), bench.kv("heavy")];
  void Promise.allSettled(times(8, () => heavy.put(LARGE_PUT)));
  await until("the window is full", () => bench.started.length === 4);
  const load = Promise.all(times(200, () => quiet.put(PUT)));
  for (let at = 4; at < 204; at++)
    (await eventually("the next call starts", () => bench.started[at])).finish();
  for (const response of await load) assert.equal(response, SERVED);
});

benchTest("a gateway runs few reads at a time if their results are large", async (bench) => {
  bench.isGateway = true;
  const heavy = bench.kv("heavy");
  const mostAtOnce = async (resultBytes: number): Promise<number> => {
    let running = 0;
    let most = 0;
    bench.engine = async () => {
      most = Math.max(most, ++running);
      await new Promise(setImmediate);
      running -= 1;
      return new EncodedResult(new Uint8Array(resultBytes));
    };
    await Promise.allSettled(times(200, () => heavy.get(GET)));
    return most;
  };
  assert.ok((await mostAtOnce(KV_VALUE_MAX)) <= 64, "before the size is known");
  assert.ok((await mostAtOnce(KV_VALUE_MAX)) <= 8);
  await mostAtOnce(16);
  assert.is(await mostAtOnce(16), 200);
});

benchTest("lock waiters take a part of the window for their write, but not for their wait", async (bench) => {
  const contexts: CallContext[] = [];
  bench.engine = (_, context) => new Promise(() => contexts.push(context));
  const [quiet, heavy] = [bench.kv("quiet"), bench.kv("heavy")];
  void Promise.allSettled([quiet.put(PUT), ...times(500, () => heavy.lockWait({ place: KEY, waitMs: 1 }))]);
  await until("all calls have arrived", () => contexts.length + bench.throttled.queue === 501);
  assert.ok(contexts.length <= 100, `${contexts.length} calls have started`);
  for (let at = 0; at < 501; at++)
    (await eventually("the next call starts", () => contexts[at])).reservation!.executed();
});

benchTest("a flood of renewals queues like other calls", async (bench) => {
  const [quiet, heavy] = [bench.kv("quiet"), bench.kv("heavy")];
  void Promise.allSettled([quiet.put(PUT), ...times(500, () => heavy.lockWait({ place: KEY, waitMs: 0 }))]);
  await until("all calls have arrived", () => bench.started.length + bench.throttled.queue === 501);
  assert.ok(bench.started.length <= 150, `${bench.started.length} calls have started`);
});

benchTest("a call that has queued for the request timeout gets KV_BUSY, and never starts", async (bench) => {
  const first = bench.kv("first");
  const load = Promise.all(times(4, () => first.put(LARGE_PUT)));
  await until("the window is full", () => bench.started.length === 4);
  const late = bench.kv("second").put(LARGE_PUT);
  await until("the call is queued", () => bench.throttled.queue === 1);
  bench.nowMs += 3_000;
  bench.fireTimers();
  assert.is((await late).result.status, KvStatus.KV_BUSY);
  for (const { finish } of bench.started) finish();
  await load;
  assert.equal([bench.started.length, bench.heldBytes], [4, 0]);
});

benchTest("a large call outlasts the request timeout while the queue advances", async (bench) => {
  const load = Promise.all(times(7, (at) => bench.kv(`client:${at}`).put(LARGE_PUT)));
  await until("three calls are queued", () => bench.throttled.queue === 3);
  for (let at = 0; at < 7; at++) {
    bench.nowMs += 1_400;
    bench.fireTimers();
    bench.started[at]!.finish();
    await until("the next call has started", () => bench.started.length === Math.min(at + 5, 7));
  }
  for (const response of await load) assert.equal(response, SERVED);
});

benchTest(
  "transactions that read share the room for results, which a client cannot keep by not reading",
  async (bench) => {
    const op = {
      kind: KvOpKind.KV_OP_GET,
      key: KEY,
      end: Buffer.of(),
      value: Buffer.of(),
      lease: Buffer.alloc(8),
      number: 0,
    };
    const txn = { session: PUT.session, sequence: 0, branches: [{ checks: [], ops: [op] }] };
    const result = new EncodedResult(new Uint8Array(2 * KV_VALUE_MAX));
    const finishes: (() => void)[] = [];
    bench.fairness.window.resultLimitBytes = 4 * KV_VALUE_MAX;
    bench.engine = (name) =>
      name === "txn" ? new Promise((resolve) => finishes.push(() => resolve(result))) : SERVED;
    for (const client of times(5, (at) => bench.deaf(`client:${at}`)))
      times(2, () => client.txn(txn).catch(() => {}));
    await until("all calls have arrived", () => finishes.length + bench.throttled.queue === 10);
    assert.is(finishes.length, 4);
    assert.equal(await bench.kv("quiet").put(PUT), SERVED);
    for (let at = 0; at < 10; at++) (await eventually("the next call starts", () => finishes[at]))();
    await until("all results are in the output", () => bench.fairness.window.resultBytes === 0);
    assert.ok(bench.unreadBytes >= 10 * KV_VALUE_MAX);
  },
);

benchTest("large responses are produced no faster than their parts leave", async (bench) => {
  let mostUnreadBytes = 0;
  bench.engine = async () =>
    new LateResult(() => {
      mostUnreadBytes = Math.max(mostUnreadBytes, bench.unreadBytes);
      return new EncodedResult(encodeXdr(varOpaqueCodec(), LARGE_PUT.value));
    });
  const procedure = { ...PROCEDURES.get.call, result: varOpaqueCodec() };
  await Promise.all(times(50, (at) => bench.rpc(`client:${at}`).call(procedure, GET)));
  assert.ok(mostUnreadBytes <= 3 * SENDING_BYTES_MAX, `${mostUnreadBytes} bytes were unread`);
});

benchTest(
  "large watches are refused when memory runs out, but light clients and other calls are not",
  async (bench) => {
    for (const client of times(6, (at) => bench.kv(`heavy:${at}`)))
      times(12, () => client.watch(LARGE_WATCH).catch(() => {}));
    await until("all watches have arrived", () => bench.started.length + bench.throttled.refused === 72);
    assert.ok(bench.heldBytes <= 32 << 20);
    const admitted = bench.started.length;
    const quiet = bench.kv("quiet");
    void Promise.allSettled([...times(50, () => quiet.watch(WATCH)), quiet.put(LARGE_PUT)]);
    await until("the quiet client's calls have started", () => bench.started.length === admitted + 51);
    await bench.close();
    for (const { finish } of bench.started) finish();
    await until("the memory of closed connections is released", () => bench.heldBytes === 0);
  },
);

benchTest(
  "a flood of refused watches is answered slowly, in bounded memory, and at once on a stop",
  async (bench) => {
    const { fairness } = bench;
    const heavy = bench.kv("heavy");
    const watch = { ...WATCH, spans: Array(64).fill({ start: Buffer.alloc(256), end: Buffer.alloc(256) }) };
    const statuses: KvStatus[] = [];
    const send = (): unknown =>
      heavy.watch(watch).then(
        ({ result }) => statuses.push(result.status),
        () => {},
      );
    times(500, send);
    await until("all watches have arrived", () => bench.started.length + bench.throttled.refused === 500);
    const delayed = bench.timers.length;
    const prompt = bench.throttled.refused - delayed;
    await until("the prompt refusals have arrived", () => statuses.length === prompt);
    assert.ok(delayed > 0 && prompt > PROMPT_REFUSALS, "beyond their memory, refusals are prompt again");
    assert.ok(fairness.refusedPool.usedBytes <= 8 << 20);
    const admitted = bench.started.length;
    void heavy.get(GET).catch(() => {});
    await until("the connection's next call has started", () => bench.started.length === admitted + 1);
    assert.is(statuses.length, prompt);
    fairness.stop();
    await until("the delayed refusals have arrived", () => statuses.length === prompt + delayed);
    assert.equal([...new Set(statuses)], [KvStatus.KV_BUSY]);
    assert.is(fairness.refusedPool.usedBytes, 0);
  },
);

benchTest("a ping is answered while the calls before it wait for the window", async (bench) => {
  const { engine } = bench;
  bench.engine = (name, ...rest) => (name === "null" ? undefined : engine(name, ...rest));
  void bench
    .kv("other")
    .get(GET)
    .catch(() => {});
  await until("the other connection is active", () => bench.started.length === 1);
  const client = bench.kv("uploader");
  void Promise.allSettled([client.put(LARGE_PUT), client.put(PUT)]);
  await client.null();
  assert.equal([bench.started.length, bench.throttled.queue], [2, 1]);
});

test.run();
