// test-limit-ms: 400000
// test-budget-s: 20
/** The simulator finds bugs in the rules for measured memory. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { hunt } from "./hunt.ts";
import { MEMORY_BUGS } from "./memory-bugs.ts";

const SEEDS = 20;

for (const bug of MEMORY_BUGS)
  test(`found: ${bug.name}`, async () => {
    const { seed } = await hunt(bug, SEEDS, "none");
    assert.ok(seed !== undefined, `not found in ${SEEDS} seeds`);
  });

test.run();
