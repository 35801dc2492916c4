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

function bench() {
  const archive = new SessionArchive({ pages: 100, pageBytes: 100 });
  const sessions = {
    get archivedBytes() {
      return archive.bytesSince(Number.NEGATIVE_INFINITY);
    },
    archivedBytesSince: (timeMs: number) => archive.bytesSince(timeMs),
  };
  const machine = { store: { indexBytes: 0 }, leases: { size: 0, keyCount: 0 }, sessions };
  const time = { nowMs: 0 };
  const account = new MemoryAccount(PLAN, () => 0);
  const logTime = { nowMs: () => time.nowMs };
  const state = new StateMemory({ machine, logTime, account } as unknown as StateMemoryParts);
  const leftBytes = () => state.forKeysBytes;
  const keys = new KeyMemory({ store: machine.store, limitBytes: () => 400 * MIB, leftBytes });
  return { archive, machine, time, account, keys };
}

test("sessions take memory from the keys until they expire, although only the next write removes them", () => {
  const { archive, machine, time, keys } = bench();
  machine.store.indexBytes = PLAN.commonBytes - 50;
  assert.not.ok(keys.isFull);
  archive.add("session1", { sequence: 1, last: new Uint8Array(4) }, { lastUsedMs: 0, lastUsedIndex: 1 });
  time.nowMs = SESSION_IDLE_LIMIT_MS;
  assert.ok(keys.isFull);
  time.nowMs += 1;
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

test.run();
