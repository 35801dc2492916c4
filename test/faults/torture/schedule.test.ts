/** Which faults a round has, how the silence around them is measured, and what the report says of them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { seededRandom } from "../../support/seeded-random.ts";
import { get, ok, put, saw } from "../histories/events.ts";
import type { FaultKind } from "./faults/fault.ts";
import { FAULT_KINDS } from "./faults/kinds.ts";
import { reportText } from "./report-text.ts";
import { chooseFaults } from "./schedule.ts";
import { acknowledgementsMs, longestSilenceMs } from "./silence.ts";
import { Tally } from "./tally.ts";
import type { TortureReport } from "./torture.ts";

const AT_ONCE = { least: 2, most: 4 };
const FREE_SERVERS = 2;

/** So many rounds in which every fault comes to bear. */
function play(seed: number, rounds: number): { chosen: FaultKind[][]; tally: Tally } {
  const random = seededRandom(seed);
  const tally = new Tally(FAULT_KINDS);
  const chosen = Array.from({ length: rounds }, () => {
    const faults = chooseFaults(FAULT_KINDS, tally.struck, random, AT_ONCE, FREE_SERVERS);
    for (const kind of faults) tally.add(kind, true, 0);
    return faults;
  });
  return { chosen, tally };
}

test("two to four different faults at once, with a server that none of them holds", () => {
  const { chosen } = play(1, 200);
  for (const faults of chosen) {
    assert.ok(faults.length >= AT_ONCE.least && faults.length <= AT_ONCE.most);
    assert.is(new Set(faults).size, faults.length);
    const held = faults.filter(({ target }) => target === "free").length;
    assert.ok(held <= (faults.some(({ target }) => target === "all") ? 0 : FREE_SERVERS));
  }
  assert.equal([...new Set(chosen.map(({ length }) => length))].sort(), [2, 3, 4]);
});

test("each kind gets its turn: after 70 rounds every one has come 10 times", () => {
  const { tally } = play(2, 70);
  for (const [kind, times] of tally.struck) assert.ok(times >= 10, `${kind.name}: ${times}`);
});

test("the same seed chooses the same faults, another one others", () => {
  const names = (seed: number): string =>
    play(seed, 10)
      .chosen.flat()
      .map(({ name }) => name)
      .join();
  assert.is(names(3), names(3));
  assert.is.not(names(3), names(4));
});

test("the silence around a fault goes from one acknowledged write to the next, and not back before the fault", () => {
  const timesMs = [0, 100, 900, 1000, 1600, 1650];
  assert.is(longestSilenceMs(timesMs, { fromMs: 300, toMs: 950 }), 600);
  assert.is(longestSilenceMs(timesMs, { fromMs: 950, toMs: 1100 }), 600);
  assert.is(longestSilenceMs(timesMs, { fromMs: 950, toMs: 990 }), 50);
});

test("only acknowledged writes break the silence", () => {
  const events = [
    put(1, [30, 40], "a", "2", ok(2, 1, 2)),
    put(2, [0, 10], "a", "1", ok(1)),
    get(3, [11, 20], "a", saw("1", 1)),
    put(4, [12, 25], "b", "1", { kind: "unknown" }),
  ];
  assert.equal(acknowledgementsMs(events), [10, 40]);
});

test("the report never says of a fault that the machine cannot do that it passed", () => {
  const [first, second, third] = FAULT_KINDS as [FaultKind, FaultKind, FaultKind];
  const tally = new Tally([first, second, third]);
  tally.add(first, true, 1234);
  tally.add(first, false, 9999);
  const report: TortureReport = {
    tally,
    skipped: new Map([[second, "it takes root"]]),
    rounds: 2,
    operations: 30,
    acknowledged: 20,
    steps: 0,
    longestHealingMs: 700,
    failure: undefined,
  };
  assert.is(
    reportText([first, second, third], report),
    `fault        times  longest time without an acknowledged write
kill -9          1  1.2 s (1 more came to nothing)
SIGSTOP    skipped  it takes root
partition        0

1 faults in 2 rounds; 30 operations checked, 20 writes acknowledged; servers equal at most 0.7 s after they were healed
no promise was broken`,
  );
});

test.run();
