import { test } from "uvu";
import * as assert from "uvu/assert";
import { StateMemory, type StateMemoryParts } from "../../../../src/kv/native/node/state-memory.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;
const PLAN = memoryPlan(512 * MIB, "native");

function bench(leastMib = 0) {
  const sessions = { archivedBytes: 0, archiveUse: { used: 0 } };
  const machine = {
    store: { indexBytes: 0, historyIndexBytes: 0, returnedIndexBytes: 0, liveBytes: 0, historyBytes: 0 },
    leases: { size: 0, keyCount: 0 },
    sessions,
  };
  const time = { nowMs: 0 };
  const process = { bytes: 0 };
  const account = new MemoryAccount(PLAN, () => process.bytes);
  const state = new StateMemory({
    machine: machine as unknown as StateMemoryParts["machine"],
    clock: { nowMs: () => time.nowMs },
    account,
    keyLimitBytes: () => Math.max(leastMib * MIB, PLAN.commonBytes),
    heldKeys: () => undefined,
    isCopied: () => false,
  });
  return { machine, time, process, account, state, keys: state.keys };
}

test("sessions take memory from the keys", () => {
  const { machine, account, state } = bench();
  machine.store.indexBytes = PLAN.commonBytes - 50;
  const areFull = [0, 200, 0].map((bytes) => {
    machine.sessions.archivedBytes = bytes;
    account.check();
    return state.isFull;
  });
  assert.equal(areFull, [false, true, false]);
});

test("at the limit on keys, history is compacted only if that can let puts or deletes continue", () => {
  const { machine, state } = bench(400);
  const needsCompaction = (keysMib: number, historyMib: number) => {
    Object.assign(machine.store, { indexBytes: keysMib * MIB, historyIndexBytes: historyMib * MIB });
    return state.needsCompaction;
  };
  assert.equal([needsCompaction(399, 50), needsCompaction(401, 1)], [false, true]);
  assert.equal([needsCompaction(450, 1), needsCompaction(540, 1)], [false, true]);
});

test("the memory of deleted keys is free for new keys, but not for connections", () => {
  const { machine, account, keys } = bench();
  machine.store.indexBytes = PLAN.commonBytes + 1;
  account.check();
  machine.store.indexBytes = 0;
  assert.not.ok(keys.isAtLimit);
  assert.is(account.open("connections", () => 0).limitBytes, PLAN.guaranteedBytes.connections);
});

test("with short memory, the state may refill what deletes have freed, unless the page cache is at stake", () => {
  const { machine, process, account, state } = bench();
  const isFullAt = (keysMib: number, measuredMib: number): boolean => {
    machine.store.indexBytes = keysMib * MIB;
    process.bytes = measuredMib * MIB;
    account.check();
    return state.isFull;
  };
  assert.equal(
    [isFullAt(200, 440), isFullAt(210, 450), isFullAt(150, 450), isFullAt(150, 480)],
    [false, true, false, true],
  );
  const areFull = [60, 30].map((returnedMib) => {
    machine.store.returnedIndexBytes = returnedMib * MIB;
    return isFullAt(210 - returnedMib, 480);
  });
  assert.equal(areFull, [false, true], "memory that the allocator has got back is room for the garbage");
});

test("without a margin, large values fill the memory although the keys do not grow", () => {
  const { machine, process, account, state } = bench();
  const isFullAt = (liveMib: number, historyMib: number, measuredMib: number): boolean => {
    Object.assign(machine.store, { liveBytes: liveMib * MIB, historyBytes: historyMib * MIB });
    process.bytes = measuredMib * MIB;
    account.check();
    return state.isFull;
  };
  assert.equal([isFullAt(0, 0, 470), isFullAt(100, 0, 470)], [false, false]);
  assert.equal([isFullAt(100, 0, 480), isFullAt(101, 0, 480), isFullAt(101, 1, 480)], [false, false, true]);
  assert.is(isFullAt(101, 0, 480), false, "a compaction makes room");
  assert.equal([isFullAt(110, 0, 480), isFullAt(110, 0, 479)], [true, false]);
});

test("when a flood of sessions has stopped puts at the measured limit, deletes and locks still have a reserve", () => {
  const { machine, process, account, state } = bench();
  const at = (sessionsMib: number, measuredMib: number) => {
    machine.sessions.archivedBytes = sessionsMib * MIB;
    process.bytes = measuredMib * MIB;
    account.check();
    return [!state.isFull, state.hasRoomForSessions];
  };
  at(99, 439);
  assert.equal(at(100, 440), [true, true]);
  assert.equal(at(106, 446), [false, true]);
  assert.equal(at(115, 455), [false, false]);
  assert.equal(at(110, 455), [true, true], "expired sessions make room, although the process has not shrunk");
});

test("a limit on keys that is set above the state's share can be reached", () => {
  const { account, keys } = bench(400);
  account.check();
  assert.is(keys.limitBytes, 400 * MIB);
});

test("a second copy of many leases needs room of its own", () => {
  const { machine, process, account, state } = bench();
  machine.leases.size = 1_000_000;
  const hasRoomAt = (measuredMib: number): boolean => {
    process.bytes = measuredMib * MIB;
    account.check();
    return state.hasRoomForAnotherCopy;
  };
  assert.equal([hasRoomAt(300), hasRoomAt(400)], [true, false]);
});

test.run();
