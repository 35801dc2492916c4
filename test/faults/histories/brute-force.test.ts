// test-computes
/** Both checkers against plain ones that try every order, on thousands of tiny histories, sound and broken. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { checkLinearizability } from "../../support/histories/check-linearizability.ts";
import { checkRevisions } from "../../support/histories/check-revisions.ts";
import type { HistoryEvent } from "../../support/histories/event.ts";
import { eventText } from "../../support/histories/event-text.ts";
import { violationText } from "../../support/histories/violation.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { firstSeed } from "../../support/seeds.ts";
import { hasOrderOfKey, hasOrderOfStore } from "./brute-force.ts";
import { mutated } from "./mutations.ts";
import { type RandomHistoryOptions, randomHistory } from "./random-history.ts";

const SEEDS = 6_000;
const FIRST = firstSeed(SEEDS);
/** So many of them are broken at least. */
const LEAST_BROKEN = 500;
/** Of a thousand broken ones the revisions do not show so many: see `checkRevisions`. */
const MISSED_PER_MILLE = 2;

const MUTATIONS_MAX = 2;

/** Up to two things changed, so that about one in five is broken. */
function tinyHistory(seed: number, options: Partial<RandomHistoryOptions>): HistoryEvent[] {
  const random = seededRandom(seed);
  const values = seed % 2 === 0 ? {} : { values: ["x", "y"] };
  const size = { processes: 2 + (seed % 3), keys: 2, operations: 5 + (seed % 3) };
  const calm = { unknownPerMille: 300, sessionPerMille: 0 };
  let events = randomHistory({ seed, ...size, ...calm, ...values, ...options });
  for (let i = Math.floor(random() * (MUTATIONS_MAX + 1)); i > 0; i--) events = mutated(events, random);
  return events;
}

function textOf(events: readonly HistoryEvent[]): string {
  return events.map(eventText).join("\n");
}

/** Puts, deletes and gets of the present, with conditions. */
function isOfThePresent(event: HistoryEvent): boolean {
  if (event.op === "range") return false;
  return event.op !== "get" || (event.at === undefined && event.consistency === "linearizable");
}

test(`the search finds an order for just those of ${SEEDS} tiny histories that have one`, () => {
  let broken = 0;
  for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
    const events = tinyHistory(seed, { keys: 1 }).filter(isOfThePresent);
    const hasOrder = hasOrderOfKey(events);
    if (!hasOrder) broken += 1;
    const { kind } = checkLinearizability(events);
    assert.is(kind, hasOrder ? "linearizable" : "broken", `seed ${seed}\n${textOf(events)}`);
  }
  assert.ok(broken > LEAST_BROKEN, `${broken} of ${SEEDS} were broken`);
});

/** Requires that the revisions show nothing wrong where there is an order, and counts the other histories. */
function checkByRevisions(from: number, count: number): { broken: number; missed: number } {
  let broken = 0;
  let missed = 0;
  for (let seed = from; seed < from + count; seed++) {
    const events = tinyHistory(seed, {});
    const [first] = checkRevisions(events);
    if (hasOrderOfStore(events)) {
      const text = first === undefined ? "" : violationText(events, first);
      assert.is(first, undefined, `seed ${seed}: ${text}\n${textOf(events)}`);
    } else {
      broken += 1;
      if (first === undefined) missed += 1;
    }
  }
  return { broken, missed };
}

test("the revisions show nothing wrong in tiny random histories that have an order", () => {
  checkByRevisions(FIRST, SEEDS / 3);
});

// Always the same ones: the share of another sample is above the limit by chance on one day in eight.
test("the revision check detects nearly all tiny histories that have no valid order", () => {
  const { broken, missed } = checkByRevisions(0, SEEDS);
  assert.ok(broken > LEAST_BROKEN, `${broken} of ${SEEDS} were broken`);
  assert.ok(missed * 1000 <= broken * MISSED_PER_MILLE, `missed ${missed} of ${broken}`);
});

test.run();
