// test-computes
/** Both checkers against plain ones that try every order, on thousands of tiny histories, sound and broken. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { checkLinearizability } from "../support/histories/check-linearizability.ts";
import { checkRevisions } from "../support/histories/check-revisions.ts";
import type { HistoryEvent } from "../support/histories/event.ts";
import { eventText } from "../support/histories/event-text.ts";
import { violationText } from "../support/histories/violation.ts";
import { seededRandom } from "../support/seeded-random.ts";
import { hasOrderOfKey, hasOrderOfStore } from "./brute-force.ts";
import { mutated } from "./mutations.ts";
import { type RandomHistoryOptions, randomHistory } from "./random-history.ts";

const SEEDS = 6_000;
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
  for (let seed = 0; seed < SEEDS; seed++) {
    const events = tinyHistory(seed, { keys: 1 }).filter(isOfThePresent);
    const hasOrder = hasOrderOfKey(events);
    if (!hasOrder) broken += 1;
    const { kind } = checkLinearizability(events);
    assert.is(kind, hasOrder ? "linearizable" : "broken", `seed ${seed}\n${textOf(events)}`);
  }
  assert.ok(broken > LEAST_BROKEN, `${broken} of ${SEEDS} were broken`);
});

test(`the revisions show nothing wrong in tiny histories of a store that have an order, and nearly always in others`, () => {
  let broken = 0;
  let missed = 0;
  for (let seed = 0; seed < SEEDS; seed++) {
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
  assert.ok(broken > LEAST_BROKEN, `${broken} of ${SEEDS} were broken`);
  assert.ok(missed * 1000 <= broken * MISSED_PER_MILLE, `missed ${missed} of ${broken}`);
});

test.run();
