// test-limit-ms: 400000
// test-budget-s: 50
/**
 * A simulator that finds nothing has to be one that would have found something. These bugs show within a few seeds;
 * `npm run faults -- planted` looks for all of them (docs/internals/reliability.md).
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PLANTED_BUGS as CORE_PLANTED_BUGS } from "../../../raft/support/planted-bugs.ts";
import { mutated } from "../../../support/mutation.ts";
import { filesUnder } from "../../../support/source-files.ts";
import { variants } from "../../../support/variants.ts";
import { AIMED_FAULTS } from "./aimed-faults.ts";
import { ASSERTION_BUGS } from "./assertion-bugs.ts";
import { hunt, withoutAssertion } from "./hunt.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";

const SEEDS = 30;
/** One for each kind of thing that the simulator looks at. */
const QUICK: readonly string[] = [
  "checklist 1: what was appended during a write counts as written with it",
  "checklist 2: the vote is written with the frame after the one with its term",
  "checklist 5: sessions are not in the checkpoint with the writes that they are about",
  "checklist 8: a new segment's name is not synced",
  "checklist 8: the name of the identity file is not synced",
  "checklist 14: a server enters a new term before it knows that it would win",
  "checklist 17: a follower takes its own word for what is committed",
  "checklist 22: the id of a server that was removed is given to the next one",
  "checklist 26: a write that comes again is carried out again",
  "the failure detector keeps counting a silence that a message has ended",
  "a write is answered when it is in the log, not when it is committed",
];

test("each bug can be planted: its text is there exactly once, and changes something", () => {
  assert.is(new Set(PLANTED_BUGS.map(({ name }) => name)).size, PLANTED_BUGS.length);
  for (const bug of PLANTED_BUGS) {
    mutated(bug);
    assert.is.not(bug.find, bug.replace, bug.name);
  }
});

test("each entry of the aimed faults names one bug", () => {
  for (const beginning of Object.keys(AIMED_FAULTS))
    assert.is(PLANTED_BUGS.filter(({ name }) => name.startsWith(beginning)).length, 1, beginning);
});

test("what the tests of the core find is not looked for here again", () => {
  const names = CORE_PLANTED_BUGS.filter(({ caughtBy }) => caughtBy === "simulation").map(({ name }) => name);
  const isOfTheCore = (name: string): boolean => CORE_PLANTED_BUGS.some((bug) => bug.name === name);
  assert.equal(QUICK.filter(isOfTheCore), names);
});

for (const name of variants(QUICK)) {
  test(`found: ${name}`, async () => {
    const bug = PLANTED_BUGS.find((one) => one.name === name);
    assert.ok(bug !== undefined, "there is no such bug");
    const { seed } = await hunt(bug, SEEDS);
    assert.ok(seed !== undefined, `not found in ${SEEDS} seeds`);
  });
}

test("an interrupted promotion exposes a learner that blocks elections", async () => {
  const bug = PLANTED_BUGS.find(({ name }) => name.startsWith("a learner receives uncommitted entries"))!;
  const { violation } = await hunt(bug, SEEDS);
  assert.match(violation, "until a write is committed");
});

test("a follower that is cut off with its leader exposes reads that are confirmed too easily", async () => {
  const bug = PLANTED_BUGS.find(({ name }) => name.startsWith("a follower's request confirms"))!;
  const { violation } = await hunt(bug, 2 * SEEDS);
  assert.match(violation, "read");
});

test("a lack of space exposes a leader that does not hand over", async () => {
  const bug = PLANTED_BUGS.find(({ name }) => name.startsWith("a leader without space"))!;
  const { violation } = await hunt(bug, SEEDS);
  assert.match(violation, "does not hand over");
});

for (const bug of variants(ASSERTION_BUGS.filter(({ isExtreme }) => !isExtreme))) {
  test(`its assertion finds it first: ${bug.name}`, async () => {
    const { violation } = await hunt(bug, SEEDS);
    assert.match(violation, `invariant violated: ${bug.rule}`);
  });
}

test("each bug that tests an assertion names a rule that the engine has, and can turn off", () => {
  const sources = filesUnder("src/kv/native");
  for (const { rule } of ASSERTION_BUGS) {
    assert.ok(
      sources.some(({ text }) => text.includes(`"${rule}"`)),
      rule,
    );
    mutated(withoutAssertion(rule!));
  }
});

test.run();
