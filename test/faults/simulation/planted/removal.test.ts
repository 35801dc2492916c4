// test-limit-ms: 400000
// test-budget-s: 20
/** The simulator finds bugs in the order in which history is removed. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { variants } from "../../../support/variants.ts";
import { hunt } from "./hunt.ts";
import { REMOVAL_BUGS } from "./removal-bugs.ts";

/** The only fault is a clean restart, which writes a checkpoint. */
const FAULTS = "stop";
const SEEDS = 40;

for (const bug of variants(REMOVAL_BUGS))
  test(`found: ${bug.name}`, async () => {
    const { seed } = await hunt(bug, SEEDS, FAULTS);
    assert.ok(seed !== undefined, `not found in ${SEEDS} seeds`);
  });

test.run();
