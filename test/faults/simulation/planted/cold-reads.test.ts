// test-limit-ms: 400000
// test-budget-s: 20
/** The simulator finds bugs in reads that wait for the disk. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { variants } from "../../../support/variants.ts";
import { COLD_BUGS } from "./cold-bugs.ts";
import { hunt } from "./hunt.ts";

/** The only fault is a clean restart, after which all records are on disk. */
const FAULTS = "stop";
const SEEDS = 40;

for (const bug of variants(COLD_BUGS))
  test(`found: ${bug.name}`, async () => {
    const { seed } = await hunt(bug, SEEDS, FAULTS);
    assert.ok(seed !== undefined, `not found in ${SEEDS} seeds`);
  });

test.run();
