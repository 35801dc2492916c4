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

test("while the memory is exhausted, a share may refill what it frees, and grow by one step", () => {
  const bench = new Bench();
  const { used, account, connections } = bench;
  used.connections = 100 * MIB;
  bench.extraBytes = 300 * MIB;
  account.check();
  assert.ok(account.isShort);
  // The allocator keeps the freed memory.
  used.connections = 0;
  bench.extraBytes += 100 * MIB;
  account.check();
  assert.is(connections.limitBytes, 105 * MIB);
  bench.extraBytes = 0;
  account.check();
  assert.ok(connections.limitBytes > 300 * MIB);
});

/** Returns by how many MiB the state grows in exhausted memory, of which this much is free for reuse. */
function growthIn(reusableMib: number): number {
  const bench = new Bench();
  bench.extraBytes = PLAN.shortBytes - PLAN.runtimeBytes;
  let grownMib = 0;
  for (bench.account.check(); !bench.account.hasOutgrown("state"); bench.account.check()) {
    grownMib += 1;
    bench.used.state += MIB;
    if (grownMib <= reusableMib) bench.extraBytes -= MIB;
  }
  return grownMib;
}

test("after a burst, the state grows into the memory that the allocator has kept, and stops when the process grows", () => {
  assert.equal([0, 60].map(growthIn), [5, 65]);
});

/** Returns by how many MiB, up to 60, the state grows into freed memory after a burst has left this much of the limit. */
function growthAfterBurst(totalMib: number, leftMib: number): number {
  const account = new MemoryAccount(memoryPlan(totalMib * MIB, "native"), () => (totalMib - leftMib) * MIB);
  let grownMib = 0;
  account.open("state", () => grownMib * MIB);
  for (account.check(); grownMib < 60 && !account.hasOutgrown("state"); account.check()) grownMib += 1;
  return grownMib;
}

test("in the last 32 MiB of a server of any size, the state does not even finish its step", () => {
  for (const totalMib of [256, 512, 2048]) {
    const growth = [33, 32, 21].map((leftMib) => growthAfterBurst(totalMib, leftMib));
    assert.equal(growth, [60, 1, 1], `in ${totalMib} MiB`);
  }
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
  const { account, used, connections } = new Bench();
  used.state = 200 * MIB;
  for (const totalMib of [256, 1024]) {
    const plan = memoryPlan(totalMib * MIB, "native");
    account.replan(plan);
    assert.is(account.isShort, totalMib === 256);
    assert.is(account.budgetOf("state"), plan.commonBytes);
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

test("a state that was stopped during a burst grows again when the clients have left, though the process has not shrunk", () => {
  const bench = new Bench();
  const { used, account } = bench;
  used.connections = PLAN.shortBytes - PLAN.runtimeBytes;
  for (account.check(); !account.hasOutgrown("state"); account.check()) used.state += MIB;
  bench.extraBytes = used.connections;
  used.connections = 0;
  account.check();
  assert.not.ok(account.hasOutgrown("state"));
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
