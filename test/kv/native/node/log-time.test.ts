/** Time as the replicated log tells it (checklist 28: nobody's wall clock is asked). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LogTime } from "../../../../src/kv/native/node/log-time.ts";
import { BEGINNING_MS } from "../../../../src/kv/native/state/limits.ts";
import type { Clock } from "../../../../src/kv/platform/ports.ts";

function clockAt(startMs: number): Clock & { ms: number } {
  return { ms: startMs, nowMs: nowOf, timeOfDayMs: () => 0, after: () => () => {}, endOfTurn() {} };
}

function nowOf(this: { ms: number }): number {
  return this.ms;
}

/** A state machine that has applied a command of this time last. */
function at(
  logTimeMs: number,
  appliedTerm = 1,
): { hasTime: boolean; logTimeMs: number; appliedTerm: number } {
  return { hasTime: true, logTimeMs, appliedTerm };
}

const EMPTY = { hasTime: false, logTimeMs: 0 };

test("time begins when the first leader has applied what there was before it, whatever its clock says", () => {
  const clock = clockAt(123_456.7);
  const time = new LogTime(clock);
  time.lead(EMPTY);
  assert.is(time.nowMs(), undefined);
  assert.is(time.follow({ ...EMPTY, appliedTerm: 2 }, 3), false);
  assert.is(time.nowMs(), undefined);
  assert.is(time.follow({ ...EMPTY, appliedTerm: 3 }, 3), true);
  assert.is(time.nowMs(), BEGINNING_MS);
  clock.ms += 10.9;
  assert.is(time.follow({ ...EMPTY, appliedTerm: 3 }, 3), false);
  assert.is(time.nowMs(), BEGINNING_MS + 10);
});

test("where an earlier leader, perhaps of release 0.1.0, has left an entry with a time, that one counts", () => {
  const clock = clockAt(50);
  const time = new LogTime(clock);
  time.lead(EMPTY);
  assert.is(time.follow(at(0, 2), 3), false);
  clock.ms += 7;
  assert.is(time.nowMs(), 7);
});

test("a leader continues from the latest time in its log, by its own clock alone", () => {
  const clock = clockAt(5);
  const time = new LogTime(clock);
  time.lead(at(70_000));
  assert.is(time.nowMs(), 70_000);
  clock.ms += 250;
  assert.is(time.nowMs(), 70_250);
});

test("a leader that stood still does not count that time, since it has not heard who is there", () => {
  const clock = clockAt(0);
  const time = new LogTime(clock);
  time.lead(at(1_000));
  for (let poll = 0; poll < 20; poll++) {
    clock.ms += 100;
    time.poll();
  }
  assert.is(time.nowMs(), 3_000);
  clock.ms += 60_000;
  assert.is(time.nowMs(), 3_500);
  time.poll();
  clock.ms += 100;
  assert.is(time.nowMs(), 3_600);
});

test("between two terms of office time stands still, also for the same server", () => {
  const clock = clockAt(0);
  const time = new LogTime(clock);
  time.lead(at(1_000));
  clock.ms += 500;
  assert.is(time.nowMs(), 1_500);
  // Deposed; another leader took the log to 1,600; elected again an hour later.
  clock.ms += 3_600_000;
  time.lead(at(1_600));
  assert.is(time.nowMs(), 1_600);
  clock.ms += 1;
  assert.is(time.nowMs(), 1_601);
});

test("a leader catches up with the entries of earlier ones that it applies only now; its own change nothing", () => {
  const clock = clockAt(0);
  const time = new LogTime(clock);
  time.lead(at(1_000));
  clock.ms += 20;
  time.follow(at(4_000), 2);
  assert.is(time.nowMs(), 4_000);
  clock.ms += 20;
  time.follow(at(4_010), 2);
  assert.is(time.nowMs(), 4_020);
});

test("times are whole milliseconds, as the log holds them", () => {
  const clock = clockAt(0.3);
  const time = new LogTime(clock);
  time.lead(at(10));
  for (const ms of [0.31, 1.29, 1.31, 99.999]) {
    clock.ms = ms;
    assert.ok(Number.isInteger(time.nowMs()), String(time.nowMs()));
    assert.ok(time.nowMs()! >= 10);
  }
});

test("parts of a millisecond are not lost from poll to poll: a day is a day", () => {
  const clock = clockAt(0.3);
  const time = new LogTime(clock);
  time.lead(at(0));
  for (; clock.ms < 86_400_000; time.poll()) clock.ms += 100.46;
  assert.ok(Math.abs(time.nowMs()! - clock.ms) < 2, `${time.nowMs()} after ${clock.ms}`);
});

test.run();
