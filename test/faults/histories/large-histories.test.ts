// test-computes
/** Both checkers on histories of the size that torture makes, and on what is too hard. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { checkLinearizability } from "../../support/histories/check-linearizability.ts";
import { checkRevisions } from "../../support/histories/check-revisions.ts";
import type { HistoryEvent } from "../../support/histories/event.ts";
import { unmatched } from "../../support/histories/revisions/matching.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { CORRUPTIONS } from "./corruptions.ts";
import { randomHistory } from "./random-history.ts";

const LARGE = { processes: 16, keys: 50, operations: 20_000, unknownPerMille: 50 };

test("20 000 operations of 16 clients on 50 keys are accepted, and the time is told", () => {
  const events = randomHistory({ seed: 1, ...LARGE });
  const times = [checkLinearizability, checkRevisions].map((check) => {
    const startMs = performance.now();
    const verdict = check(events);
    assert.ok(Array.isArray(verdict) ? verdict.length === 0 : verdict.kind === "linearizable");
    return performance.now() - startMs;
  });
  const [search, revisions] = times.map((ms) => Math.round(events.length / (ms / 1000)));
  console.log(`operations a second: ${search} for the search, ${revisions} for the revisions`);
});

test("one broken operation among 20 000 is found, and explained with few others", () => {
  const events = randomHistory({ seed: 2, ...LARGE });
  const { corrupt } = CORRUPTIONS.find(({ name }) => name.startsWith("a write replaced nothing"))!;
  const broken = corrupt(events, seededRandom(3))!;
  const at = broken.findIndex((event, i) => event !== events[i]);
  const verdict = checkLinearizability(broken);
  const [first] = verdict.kind === "broken" ? verdict.violations : [];
  const named = first?.operations ?? [];
  assert.ok(named.includes(at), `#${at} is not among ${named}`);
  assert.ok(named.length <= 4, `${named.length} operations are named`);
  assert.equal(checkRevisions(broken)[0]?.operations, [at]);
});

test("a search that takes too many states is given up, and says for which key", () => {
  const hard: HistoryEvent[] = randomHistory({
    seed: 15,
    processes: 8,
    keys: 1,
    operations: 2_000,
    unknownPerMille: 300,
    values: ["x", "y", "z"],
  });
  const verdict = checkLinearizability(hard, 1_000);
  assert.is(verdict.kind, "gave up");
  assert.equal(verdict.kind === "gave up" ? verdict.keys : [], ["k0"]);
});

test("a deep history needs no deep stack", () => {
  const events = randomHistory({ seed: 4, processes: 4, keys: 1, operations: 20_000, isPlain: true });
  assert.is(checkLinearizability(events).kind, "linearizable");
});

test("the matching leaves out no wish that could be fulfilled, in random graphs", () => {
  const random = seededRandom(5);
  for (let round = 0; round < 500; round++) {
    const things = 1 + Math.floor(random() * 5);
    const wishes = Array.from({ length: 1 + Math.floor(random() * 5) }, () =>
      Array.from({ length: things }, (_, thing) => thing).filter(() => random() < 0.4),
    );
    const without = unmatched(wishes, (wish) => wish);
    assert.is(wishes.length - without.length, mostFulfilled(wishes, new Set()), JSON.stringify(wishes));
  }
});

/** By trying everything. */
function mostFulfilled(wishes: readonly (readonly number[])[], taken: ReadonlySet<number>): number {
  const [first, ...rest] = wishes;
  if (first === undefined) return 0;
  const choices = first.filter((thing) => !taken.has(thing));
  const fulfilled = choices.map((thing) => 1 + mostFulfilled(rest, new Set([...taken, thing])));
  return Math.max(mostFulfilled(rest, taken), ...fulfilled);
}

test.run();
