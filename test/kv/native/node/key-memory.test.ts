import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeyMemory } from "../../../../src/kv/native/node/key-memory.ts";
import { ARENA_LIMIT_BYTES, REFS_MAX, UNIT_BYTES } from "../../../../src/kv/native/store/index/ref.ts";
import { KEY_MEMORY_DEFAULTS } from "../support/defaults.ts";

const NEEDS = { put: { adds: true }, delete: { adds: false }, compact: { adds: false, frees: true } };

for (const limit of [2 ** 24, 0.92 * ARENA_LIMIT_BYTES, ARENA_LIMIT_BYTES])
  test(`with a limit of ${limit} bytes puts are refused first, then deletes, then compaction`, () => {
    const stages = new Set<string>();
    const end = Math.min(1.5 * limit, REFS_MAX * UNIT_BYTES);
    for (let indexBytes = 0; indexBytes < end; indexBytes += limit / 100) {
      const memory = new KeyMemory({
        ...KEY_MEMORY_DEFAULTS,
        store: { indexBytes, historyIndexBytes: 0 },
        limitBytes: () => limit,
      });
      const taken = Object.entries(NEEDS).filter(([, need]) => memory.obstacleTo(need) === undefined);
      stages.add(taken.map(([name]) => name).join());
    }
    assert.equal([...stages], ["put,delete,compact", "delete,compact", "compact", ""]);
  });

test.run();
