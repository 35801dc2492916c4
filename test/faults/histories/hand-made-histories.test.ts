/**
 * Both checkers on histories by hand (a checker is itself tested on broken input): each that is broken is
 * rejected, and the operations are named that show it; each that is sound is accepted.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { checkLinearizability } from "../../support/histories/check-linearizability.ts";
import { checkRevisions } from "../../support/histories/check-revisions.ts";
import type { HistoryEvent } from "../../support/histories/event.ts";
import { requireWellFormed } from "../../support/histories/history-file.ts";
import { type Violation, violationText } from "../../support/histories/violation.ts";
import { BROKEN_HISTORIES } from "./broken-histories.ts";
import type { Named } from "./broken-history.ts";
import { SOUND_HISTORIES } from "./sound-histories.ts";

const LEAST_BROKEN = 50;

test(`there are at least ${LEAST_BROKEN} broken histories for each checker, no two alike`, () => {
  const forSearch = BROKEN_HISTORIES.filter(({ linearizability }) => linearizability !== "blind");
  const forRevisions = BROKEN_HISTORIES.filter(({ revisions }) => revisions !== "blind");
  assert.ok(forSearch.length >= LEAST_BROKEN, `${forSearch.length} for the search`);
  assert.ok(forRevisions.length >= LEAST_BROKEN, `${forRevisions.length} for the revisions`);
  const texts = BROKEN_HISTORIES.map(({ events }) => JSON.stringify(events));
  assert.is(new Set(texts).size, texts.length);
  assert.is(new Set(BROKEN_HISTORIES.map(({ name }) => name)).size, texts.length);
});

for (const { name, events, linearizability, revisions } of BROKEN_HISTORIES) {
  test(`broken, and found by the search for an order: ${name}`, () => {
    requireWellFormed(events);
    const verdict = checkLinearizability(events);
    requireNamed(events, linearizability, verdict.kind === "broken" ? verdict.violations : []);
  });

  test(`broken, and found by the revisions: ${name}`, () => {
    requireNamed(events, revisions, checkRevisions(events));
  });
}

for (const { name, events } of SOUND_HISTORIES) {
  test(`sound: ${name}`, () => {
    requireWellFormed(events);
    assert.is(checkLinearizability(events).kind, "linearizable");
    assert.equal(checkRevisions(events), []);
  });
}

/** The first violation names exactly those events; a checker that is blind for this says nothing. */
function requireNamed(events: readonly HistoryEvent[], named: Named, violations: readonly Violation[]): void {
  const text = violations.map((violation) => violationText(events, violation)).join("\n");
  assert.equal(violations[0]?.operations ?? "blind", named, text);
}

test("a violation is told with its operations, a line each", () => {
  const { events } = BROKEN_HISTORIES.find(({ name }) => name === "a stale read")!;
  const verdict = checkLinearizability(events);
  const violations = verdict.kind === "broken" ? verdict.violations : [];
  assert.is(
    violationText(events, violations[0]!),
    'Key "a": no order of its operations explains their results. There is one for all that had returned before 40 ms; the result of #2 does not fit in:\n' +
      '  #0 process 1, 0 to 10 ms: put a="1" → revision 1, before it 0, version 1\n' +
      '  #1 process 1, 20 to 30 ms: put a="2" → revision 2, before it 1, version 2\n' +
      '  #2 process 2, 31 to 40 ms: linearizable get a → a="1" (mod 1, create 1, version 1) in revision 1',
  );
  assert.is(
    violationText(events, checkRevisions(events)[0]!),
    "The read saw a store of revision 1, but 2 was known before it was called.\n" +
      '  #1 process 1, 20 to 30 ms: put a="2" → revision 2, before it 1, version 2\n' +
      '  #2 process 2, 31 to 40 ms: linearizable get a → a="1" (mod 1, create 1, version 1) in revision 1',
  );
});

test.run();
