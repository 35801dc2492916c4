// test-limit-ms: 400000
// test-budget-s: 20
/** The simulator finds bugs in locks that have several holders. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { variants } from "../../../support/variants.ts";
import { hunt } from "./hunt.ts";
import { LOCK_BUGS } from "./lock-bugs.ts";

const SEEDS = 40;
const FINDINGS: readonly (readonly [bug: string, violation: RegExp])[] = [
  ["a release wakes only the first place", /no slot stays empty/],
  ["one waiter too many holds it", /hold the lock at once/],
  ["an entry ignores the limits ahead of it", /hold the lock at once|the ticket \d+ follows/],
];

/** The reference model would find a wrong answer first. Without it, the checks of holders and slots have to. */
const WITHOUT_MODEL = ["`entry ", "`$"].map((message) => ({
  file: "test/faults/simulation/extremes/model-witness.ts",
  find: `this.violations.add(${message}`,
  replace: `String(${message}`,
}));

for (const [name, expected] of variants(FINDINGS))
  test(`found: ${name}`, async () => {
    const bug = LOCK_BUGS.find((one) => one.name === `lock with a limit: ${name}`)!;
    const { violation } = await hunt(bug, SEEDS, undefined, WITHOUT_MODEL);
    assert.match(violation, expected, violation);
  });

test.run();
