import { test } from "uvu";
import * as assert from "uvu/assert";
import { type MemoryFigures, MemoryState, memoryState } from "../../../../src/kv/native/node/memory-state.ts";
import { ARENA_LIMIT_BYTES, REFS_MAX, UNIT_BYTES } from "../../../../src/kv/native/store/index/ref.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";

const MIB = 1 << 20;
const { AMPLE, SHORT, FULL, OVERFULL, BLOCKED } = MemoryState;
const EMPTY: MemoryFigures = {
  plan: memoryPlan(512 * MIB, "native"),
  processBytes: 0,
  keyBytes: 0,
  gapBytes: 0,
  keyLimitBytes: 256 * MIB,
  forKeysBytes: 256 * MIB,
};

for (const limit of [2 ** 24, 0.92 * ARENA_LIMIT_BYTES, ARENA_LIMIT_BYTES])
  test(`with a limit of ${limit} bytes, keys pass every state before the index runs out of addresses`, () => {
    const states = new Set<MemoryState>();
    const end = Math.min(1.5 * limit, REFS_MAX * UNIT_BYTES);
    for (let keyBytes = 0; keyBytes < end; keyBytes += limit / 100)
      states.add(memoryState({ ...EMPTY, keyBytes, keyLimitBytes: limit, forKeysBytes: limit }));
    assert.equal([...states], [AMPLE, FULL, OVERFULL, BLOCKED]);
  });

test("leases and sessions leave less room for puts, but not for deletes", () => {
  assert.is(memoryState({ ...EMPTY, keyBytes: 200 * MIB, forKeysBytes: 10 * MIB }), FULL);
});

test("a process is short of memory with 72 MiB left, and full with 64", () => {
  const states = [439, 440, 447, 448, 511].map((mib) => memoryState({ ...EMPTY, processBytes: mib * MIB }));
  assert.equal(states, [AMPLE, SHORT, SHORT, FULL, FULL]);
});

test("new keys may fill the gaps of deleted keys, but not in the last 48 MiB", () => {
  const stateWith = (processMib: number, gapMib: number) =>
    memoryState({ ...EMPTY, processBytes: processMib * MIB, gapBytes: gapMib * MIB });
  assert.equal(
    [stateWith(455, 5), stateWith(455, 10), stateWith(463, 100), stateWith(464, 100)],
    [FULL, SHORT, SHORT, FULL],
  );
});

test.run();
