import { test } from "uvu";
import * as assert from "uvu/assert";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;
const PLAN = memoryPlan(512 * MIB, "native");

class Bench {
  readonly used = { state: 0, connections: 0, uploads: 0 };
  /** What the process uses beyond Node.js and the shares. */
  extraBytes = 0;
  readonly account = new MemoryAccount(PLAN, () => {
    const { state, connections, uploads } = this.used;
    return PLAN.runtimeBytes + state + connections + uploads + this.extraBytes;
  });
  readonly state = this.account.open("state", () => this.used.state);
  readonly connections = this.account.open("connections", () => this.used.connections);
  readonly uploads = this.account.open("uploads", () => this.used.uploads);
}

test("a share loses what the shares before it take, and nothing to the shares after it", () => {
  const { used, state, connections, uploads } = new Bench();
  const beyondGuarantees = () =>
    [state, connections, uploads].map(
      (share) => (PLAN.commonBytes + share.guaranteedBytes - share.limitBytes) / MIB,
    );
  used.uploads = 200 * MIB;
  assert.equal(beyondGuarantees(), [0, 0, 0]);
  used.connections = connections.guaranteedBytes + 50 * MIB;
  assert.equal(beyondGuarantees(), [0, 0, 50]);
  used.state = 100 * MIB;
  assert.equal(beyondGuarantees(), [0, 100, 150]);
});

test("every share keeps its guarantee in an overdrawn account", () => {
  const { used, account, connections, uploads } = new Bench();
  used.state = 400 * MIB;
  account.check();
  assert.ok(account.freeBytes < 0);
  assert.is(connections.limitBytes, connections.guaranteedBytes);
  assert.is(uploads.limitBytes, uploads.guaranteedBytes);
});

test("memory that the estimates miss holds back uploads, but neither connections nor the state", () => {
  const bench = new Bench();
  const { account, state, connections, uploads } = bench;
  const limits = () => [state, connections, uploads].map(({ limitBytes }) => limitBytes);
  const [stateBytes, connectionsBytes, uploadsBytes] = limits();
  bench.extraBytes = 100 * MIB;
  account.check();
  assert.equal(limits(), [stateBytes, connectionsBytes, uploadsBytes! - 100 * MIB]);
  bench.extraBytes = 0;
  account.check();
  assert.is(uploads.limitBytes, uploadsBytes);
});

test("while memory is short, a share keeps what it has, and does not grow", () => {
  const bench = new Bench();
  const { used, account, connections } = bench;
  used.connections = 100 * MIB;
  bench.extraBytes = 290 * MIB;
  account.check();
  assert.ok(account.isShort);
  assert.is(connections.limitBytes, 100 * MIB);
  bench.extraBytes = 280 * MIB;
  account.check();
  assert.ok(connections.limitBytes > 300 * MIB);
});

test("long polls can begin again until the reserve is used up", () => {
  const bench = new Bench();
  const polls = bench.account.open("polls", () => 10 * MIB);
  const mayGrow = [PLAN.fullBytes, PLAN.exhaustedBytes].map((bytes) => {
    bench.extraBytes = bytes - PLAN.runtimeBytes;
    bench.account.check();
    return polls.limitBytes > 10 * MIB;
  });
  assert.equal(mayGrow, [true, false]);
});

test("if the allocator keeps freed memory, the runtime's own figure and the connections decide what is in use", () => {
  const bench = new Bench();
  const { used, account } = bench;
  used.connections = 50 * MIB;
  bench.extraBytes = 380 * MIB;
  const states = [100, 390, 500].map((runtimeMib) => {
    account.measureRuntime = () => runtimeMib * MIB;
    account.check();
    return [account.isShort, account.usedBytes / MIB, account.chargedBytes / MIB];
  });
  assert.equal(states, [
    [false, 150, 486],
    [true, 440, 486],
    [true, 486, 486],
  ]);
});

test("memory that is allocated on demand counts as if it had been measured", () => {
  const account = new MemoryAccount(PLAN, () => PLAN.shortBytes - 10 * MIB);
  account.check();
  assert.not.ok(account.isShort);
  account.open(
    "state",
    () => 300 * MIB,
    () => 10 * MIB,
  );
  account.check();
  assert.ok(account.isShort);
});

test("the memory is measured more often the nearer it is to the limit", () => {
  const delaysMs = [0, 300, 423, 500].map((extraMib) => {
    const bench = new Bench();
    bench.extraBytes = extraMib * MIB;
    let delay = 0;
    bench.account.start({
      after(delayMs) {
        delay = delayMs;
        return () => {};
      },
    });
    return delay;
  });
  assert.equal(delaysMs, [192, 42, 10, 10]);
});

test("open shares follow a limit that changes", () => {
  const { account, used, state, connections } = new Bench();
  used.state = 200 * MIB;
  for (const totalMib of [256, 1024]) {
    const plan = memoryPlan(totalMib * MIB, "native");
    account.replan(plan);
    assert.is(account.isShort, totalMib === 256);
    assert.is(state.limitBytes, plan.commonBytes);
    assert.is(
      connections.limitBytes,
      plan.guaranteedBytes.connections + Math.max(0, plan.commonBytes - used.state),
    );
  }
});

test("socket buffers that count towards the limit hold back work, but are not the server's own memory", () => {
  const account = new MemoryAccount(
    PLAN,
    () => 100 * MIB,
    () => 350 * MIB,
  );
  const responses = account.open("responses", () => 0);
  account.check();
  assert.equal([account.isShort, account.measuredBytes], [true, 100 * MIB]);
  assert.is(responses.limitBytes, responses.guaranteedBytes);
});

test("an account whose sums are wrong fails an assertion", () => {
  const { used, account } = new Bench();
  assert.throws(
    () => account.replan({ ...PLAN, commonBytes: PLAN.commonBytes + 1 }),
    /all shares together fit/,
  );
  used.uploads = -1;
  assert.throws(() => account.check(), /frees no more memory than it has taken/);
});

test.run();
