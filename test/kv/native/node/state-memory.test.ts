import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeyMemory } from "../../../../src/kv/native/node/key-memory.ts";
import { StateMemory, type StateMemoryParts } from "../../../../src/kv/native/node/state-memory.ts";
import { SESSION_IDLE_LIMIT_MS } from "../../../../src/kv/native/state/limits.ts";
import { SessionArchive } from "../../../../src/kv/native/state/session-archive.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;
const PLAN = memoryPlan(512 * MIB, "native");

function bench(pageBytes: number = 100) {
  const archive = new SessionArchive({ pages: 100, pageBytes });
  const sessions = {
    get archivedBytes() {
      return archive.bytesSince(Number.NEGATIVE_INFINITY);
    },
    archiveUse: { used: 0 },
    archivedBytesSince: (timeMs: number) => archive.bytesSince(timeMs),
  };
  const machine = { store: { indexBytes: 0 }, leases: { size: 0, keyCount: 0 }, sessions };
  const time = { nowMs: 0 };
  const process = { bytes: 0 };
  const account = new MemoryAccount(PLAN, () => process.bytes);
  const logTime = { nowMs: () => time.nowMs };
  const state = new StateMemory({
    machine,
    logTime,
    account,
    isCopied: () => false,
  } as unknown as StateMemoryParts);
  const leftBytes = () => state.forKeysBytes;
  const keys = new KeyMemory({ store: machine.store, limitBytes: () => 400 * MIB, leftBytes });
  return { archive, machine, time, process, account, state, keys };
}

test("sessions take memory from the keys until they expire, although only the next write removes them", () => {
  const { archive, machine, time, account, keys } = bench();
  machine.store.indexBytes = PLAN.commonBytes - 50;
  assert.not.ok(keys.isFull);
  archive.add("session1", { sequence: 1, last: new Uint8Array(4) }, { lastUsedMs: 0, lastUsedIndex: 1 });
  time.nowMs = SESSION_IDLE_LIMIT_MS;
  account.check();
  assert.ok(keys.isFull);
  time.nowMs += 1;
  account.check();
  assert.not.ok(keys.isFull);
});

test("the memory of deleted keys is free for new keys, but not for connections", () => {
  const { machine, account, keys } = bench();
  machine.store.indexBytes = PLAN.commonBytes + 1;
  account.check();
  machine.store.indexBytes = 0;
  assert.not.ok(keys.isFull);
  assert.is(account.open("connections", () => 0).limitBytes, PLAN.guaranteedBytes.connections);
});

test("with exhausted memory, the state may refill what deletes have freed, unless the page cache is at stake", () => {
  const { machine, process, account, state } = bench();
  const isFrozenAt = (keysMib: number, measuredMib: number): boolean => {
    machine.store.indexBytes = keysMib * MIB;
    process.bytes = measuredMib * MIB;
    account.check();
    return state.isFrozen;
  };
  assert.equal(
    [isFrozenAt(200, 440), isFrozenAt(210, 450), isFrozenAt(150, 450), isFrozenAt(150, 480)],
    [false, true, false, true],
  );
});

test("with exhausted memory, sessions may use their reserve, and refill what has been freed", () => {
  const hasRoom = (budgetMib: number, measuredMib: number, freedMib: number = 0): boolean => {
    // A page counts twice.
    const { archive, machine, process, account, state } = bench((budgetMib / 2) * MIB);
    archive.add("session1", { sequence: 1, last: new Uint8Array(4) }, { lastUsedMs: 0, lastUsedIndex: 1 });
    process.bytes = measuredMib * MIB;
    for (const keysMib of [freedMib, 0]) {
      machine.store.indexBytes = keysMib * MIB;
      account.check();
    }
    return state.hasRoomForSessions;
  };
  assert.equal([hasRoom(40, 439), hasRoom(40, 440)], [true, false]);
  assert.equal([hasRoom(40, 450, 50), hasRoom(40, 480, 50)], [true, false]);
  assert.ok(hasRoom(20, 480));
});

test("a limit on keys that is set above the state's share can be reached", () => {
  const { machine, account } = bench();
  const parts = {
    machine,
    logTime: { nowMs: () => 0 },
    account,
    leastBytes: () => 400 * MIB,
    isCopied: () => false,
  };
  const state = new StateMemory(parts as unknown as StateMemoryParts);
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
