// test-limit-ms: 400000
// test-budget-s: 20
/** The simulator finds bugs in reads that wait for the disk. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { variants } from "../../../support/variants.ts";
import { COLD_BUGS } from "./cold-bugs.ts";
import { hunt } from "./hunt.ts";

const SEEDS = 40;

for (const bug of variants(COLD_BUGS))
  test(`found: ${bug.name}`, async () => {
    const { seed } = await hunt(bug, SEEDS);
    assert.ok(seed !== undefined, `not found in ${SEEDS} seeds`);
  });

test.run();
