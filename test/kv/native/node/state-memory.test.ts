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
    store: { indexBytes: 0, historyIndexBytes: 0, indexGapBytes: 0 },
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
    isCopied: () => false,
  });
  return { machine, time, process, account, state };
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

test("the gaps between keys are free for new keys, and only returned memory is free for connections", () => {
  const { machine, account, state } = bench();
  const connections = account.open("connections", () => 0);
  machine.store.indexGapBytes = PLAN.commonBytes;
  assert.not.ok(state.isFull);
  assert.is(connections.limitBytes, PLAN.guaranteedBytes.connections);
  machine.store.indexGapBytes = 0;
  assert.is(connections.limitBytes, PLAN.guaranteedBytes.connections + PLAN.commonBytes);
});

test("the memory is full exactly while the process is, whatever came before", () => {
  const { process, account, state } = bench();
  const areFull = [447, 500, 447, 448, 100].map((measuredMib) => {
    process.bytes = measuredMib * MIB;
    account.check();
    return state.isFull;
  });
  assert.equal(areFull, [false, true, false, true, false]);
});

test("when a flood of sessions has stopped puts at the measured limit, deletes and locks still have a reserve", () => {
  const { machine, process, account, state } = bench();
  const at = (sessionsMib: number, measuredMib: number) => {
    machine.sessions.archivedBytes = sessionsMib * MIB;
    process.bytes = measuredMib * MIB;
    account.check();
    return [!state.isFull, state.hasRoomForSessions];
  };
  assert.equal(at(100, 440), [true, true]);
  assert.equal(at(108, 448), [false, true]);
  assert.equal(at(124, 464), [false, false]);
  assert.equal(at(15, 500), [false, true], "a few sessions always fit");
});

test("a limit on keys that is set above the state's share can be reached", () => {
  const { account, state } = bench(400);
  account.check();
  assert.is(state.forKeysBytes, 400 * MIB);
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
