// test-computes
/**
 * Both checkers on histories of a correct store with random interleavings: as they are, and with one thing broken that
 * nothing in them can explain.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { checkLinearizability } from "../../support/histories/check-linearizability.ts";
import { checkRevisions } from "../../support/histories/check-revisions.ts";
import type { HistoryEvent } from "../../support/histories/event.ts";
import { requireWellFormed } from "../../support/histories/history-file.ts";
import { type Violation, violationText } from "../../support/histories/violation.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { variants } from "../../support/variants.ts";
import { CORRUPTIONS } from "./corruptions.ts";
import { type RandomHistoryOptions, randomHistory } from "./random-history.ts";

const SOUND_SEEDS = drawn(500);
const FIRST = firstSeed(SOUND_SEEDS);
const BROKEN_SEEDS = 250;
/** Each corruption is tried on so many histories at least. */
const LEAST_BROKEN = 100;

function optionsOf(seed: number): RandomHistoryOptions {
  const unknownPerMille = [0, 50, 100, 300][seed % 4]!;
  const size = { processes: 1 + (seed % 8), keys: 1 + (seed % 5), operations: 60 };
  return { seed, ...size, unknownPerMille, hasDeletes: seed % 9 < 5 };
}

function requireNothing(
  events: readonly HistoryEvent[],
  violations: readonly Violation[],
  seed: number,
): void {
  const text = violations.map((violation) => violationText(events, violation)).join("\n");
  assert.equal(violations, [], `seed ${seed}\n${text}`);
}

test(`${SOUND_SEEDS} histories of a correct store are accepted, of which a third repeat values`, () => {
  for (let seed = FIRST; seed < FIRST + SOUND_SEEDS; seed++) {
    const values = seed % 3 === 0 ? { values: ["x", "y", "z"] } : {};
    const events = randomHistory({ ...optionsOf(seed), ...values });
    requireWellFormed(events);
    const verdict = checkLinearizability(events);
    requireNothing(events, verdict.kind === "broken" ? verdict.violations : [], seed);
    assert.is(verdict.kind, "linearizable", `seed ${seed}`);
    requireNothing(events, checkRevisions(events), seed);
  }
});

for (const { name, isOfOneKey, corrupt } of variants(CORRUPTIONS, 3)) {
  const who = isOfOneKey ? "both checkers" : "the revisions";
  test(`rejected by ${who} in ${BROKEN_SEEDS} random histories, where it can be: ${name}`, () => {
    let tried = 0;
    for (let seed = FIRST; seed < FIRST + BROKEN_SEEDS; seed++) {
      const events = corrupt(randomHistory(optionsOf(seed)), seededRandom(seed));
      if (events === undefined) continue;
      tried += 1;
      assert.ok(checkRevisions(events).length > 0, `seed ${seed}: the revisions do not show it`);
      if (isOfOneKey) assert.is(checkLinearizability(events).kind, "broken", `seed ${seed}`);
    }
    assert.ok(tried >= LEAST_BROKEN, `tried ${tried} times only`);
  });
}

test.run();
