import { test } from "uvu";
import * as assert from "uvu/assert";
import { Query } from "../../../../src/kv/front/http/query.ts";
import { parseTimestamp, timeOf } from "../../../../src/kv/front/http/times.ts";

const NINE = Date.UTC(2026, 11, 28, 9);
const clock = { timeOfDayMs: () => NINE };
const since = (text: string): number | undefined =>
  timeOf({ query: new Query(`since=${text}`, ["since"]), clock }, "since");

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
    "",
  ])
    assert.throws(() => since(text), /since must be a time with a time zone/, text);
});

test("an age counts back from the cluster's time, and stops at 1970", () => {
  assert.is(since("1.5h+ago"), NINE - 5_400_000);
  assert.is(since("99999d"), 0);
});

test.run();
