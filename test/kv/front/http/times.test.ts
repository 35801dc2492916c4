import { test } from "uvu";
import * as assert from "uvu/assert";
import type { TimePeriod } from "../../../../src/base/time-period.ts";
import { Query } from "../../../../src/kv/front/http/query.ts";
import { datedPeriodOf, revisionOrTimeOf } from "../../../../src/kv/front/http/times.ts";

const NINE = Date.UTC(2026, 11, 28, 9);
const clock = { timeOfDayMs: () => NINE };
const given = (text: string) =>
  revisionOrTimeOf({ query: new Query(`since=${text}`, ["since"]), clock }, "since");
const since = (text: string): number => (given(text) as TimePeriod).startMs;
const parseTimestamp = (text: string): number => datedPeriodOf("revision", text).startMs;

test("RFC 3339 §5.6: a time has an offset, and its fraction is rounded down to milliseconds", () => {
  assert.is(parseTimestamp("2026-12-28t09:00:00z"), NINE);
  assert.is(parseTimestamp("2026-12-28 04:00:00-05:00"), NINE);
  assert.is(parseTimestamp("2026-12-28T09:00:00.5Z"), NINE + 500);
  assert.is(parseTimestamp("2026-12-28T09:00:00.123999999Z"), NINE + 123);
});

test("the + of an offset needs no percent-encoding", () => {
  assert.equal([since("2026-12-28T14:30:00+05:30"), since("2026-12-28T14:30:00%2B05:30")], [NINE, NINE]);
});

test("a time without an offset, an impossible time and a time before 1970 are rejected", () => {
  for (const text of [
    "2026-12-28T09:00:00",
    "2026-02-30T09:00:00Z",
    "2026-12-28T24:00:00Z",
    "1969-12-31T23:59:59Z",
  ])
    assert.throws(() => since(text), /since must be a revision, a time with a time zone/, text);
});

test("an age counts back from the cluster's time, and stops at 1970", () => {
  assert.is(since("1.5h+ago"), NINE - 5_400_000);
  assert.is(since("99999d"), 0);
});

test("the forms of the command line are accepted, if they need no time zone", () => {
  const forms = [
    "2026-12-28+10:00+%2B0100",
    "2026-12-28+10:00++0100",
    "09:00Z",
    "2026-12-28+09:00+UTC",
    "now",
  ];
  for (const text of [...forms, "2026-12-28+-09:00", "2026-12-29++15:00"]) assert.is(since(text), NINE, text);
  assert.is(since("1w+2+hours+ago"), NINE - 170 * 3_600_000);
  assert.is(given("5"), 5);
  for (const text of ["2026-12-28", "2026-12-28+09:00", "09:00"])
    assert.throws(() => since(text), /add Z or an offset/);
});

test("the time of a write needs a date, so that a retry selects the same revision", () => {
  for (const text of ["10m", "now", "09:00Z"]) assert.throws(() => parseTimestamp(text), /has no date/, text);
});

test.run();
