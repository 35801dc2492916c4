import fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { parseTime, revisionOrTimeParser, timeText } from "../../../../src/cli/kv-client/time/time-text.ts";

const NOW = Date.parse("2026-12-28T23:30:00Z");

function inZone<Result>(zone: string, work: () => Result): Result {
  const { TZ } = process.env;
  process.env["TZ"] = zone;
  try {
    return work();
  } finally {
    if (TZ === undefined) delete process.env["TZ"];
    else process.env["TZ"] = TZ;
  }
}

function utc(text: string, zone: string = "Europe/Berlin"): string {
  return inZone(zone, () => new Date(parseTime(text, NOW)!).toISOString());
}

test("a bare number is a revision, even if it looks like a year or a Unix time", () => {
  for (const revision of [1, 2026, 20261228, 1798500000])
    assert.is(revisionOrTimeParser(1)(`${revision}`), revision);
  for (const text of ["0", "-1", "1.5"]) assert.throws(() => revisionOrTimeParser(1)(text), /whole number/);
});

test("a duration counts back from now, with or without the word ago", () => {
  const seconds = { now: 0, "500ms": 0.5, "90s": 90, "10m ago": 600, "1.5h": 5_400, "1h30m": 5_400 };
  const spelled = { " 2 Days  AGO ": 172_800, "1 hour 5 min ago": 3_900, "1w": 604_800 };
  for (const [text, age] of Object.entries({ ...seconds, ...spelled }))
    assert.is(NOW - parseTime(text, NOW)!, age * 1_000, text);
});

test("RFC 3339 §5.6: an offset, a fraction, lower case, a space and a leap second are accepted", () => {
  assert.is(utc("2026-12-28T09:00:00Z"), "2026-12-28T09:00:00.000Z");
  assert.is(utc("2026-12-28t09:00:00.5z"), "2026-12-28T09:00:00.500Z");
  assert.is(utc("2026-12-28 09:00:00.123999999-05:30"), "2026-12-28T14:30:00.123Z");
  assert.is(utc("2016-12-31T23:59:60Z"), "2016-12-31T23:59:59.999Z");
});

test("the formats of git and date(1) are accepted", () => {
  assert.is(utc("2026-12-28 09:00:00 +0200"), "2026-12-28T07:00:00.000Z");
  assert.is(utc("2026-12-28T09:00:00,250000000+02:00"), "2026-12-28T07:00:00.250Z");
  assert.is(utc("2026-12-28 09:00 UTC"), "2026-12-28T09:00:00.000Z");
});

test("a time without an offset is local, a date means its start, and a time of day means today", () => {
  assert.is(utc("2026-12-28 09:00"), "2026-12-28T08:00:00.000Z");
  assert.is(utc("2026-07-01 9:00"), "2026-07-01T07:00:00.000Z");
  assert.is(utc("2026-12-28"), "2026-12-27T23:00:00.000Z");
  assert.is(utc("00:10"), "2026-12-28T23:10:00.000Z");
  assert.is(utc("00:10Z"), "2026-12-28T00:10:00.000Z");
});

test("an ambiguous or nonexistent local time is rejected with both readings", () => {
  assert.throws(
    () => utc("2026-10-25 02:30"),
    /ambiguous.* 2026-10-25T02:30:00\+02:00 or 2026-10-25T02:30:00\+01:00/,
  );
  assert.throws(() => utc("2026-03-29 02:30"), /does not exist.*\+01:00 or .*\+02:00/);
  assert.throws(() => utc("2026-04-05 01:45", "Australia/Lord_Howe"), /ambiguous/);
  assert.throws(() => utc("2011-12-30 12:00", "Pacific/Apia"), /does not exist/);
  assert.is(utc("2026-10-25 03:00"), "2026-10-25T02:00:00.000Z");
  assert.is(utc("2026-03-29 03:00"), "2026-03-29T01:00:00.000Z");
});

test("other text is rejected with its reason", () => {
  const reasons = {
    "no such date": ["2026-02-30", "2026-13-01", "2026-12-28 24:00", "09:61"],
    "The units are": ["1M", "2 months ago", "1y"],
    "no time zone": ["2026-12-28T09:00+25:00"],
    "before 1970": ["1969-12-31T00:00Z", "9999w", `${"9".repeat(400)}d`],
    "or a time such as": ["", "ago", "-1h", "1h30", "in 5m", "12/28/2026", "2026-12-28T", "09:00 EST"],
  };
  for (const [reason, texts] of Object.entries(reasons))
    for (const text of texts) assert.throws(() => revisionOrTimeParser(1)(text), new RegExp(reason), text);
});

test("a printed time is parsed to the same millisecond in every time zone", () => {
  for (const zone of ["UTC", "Europe/Berlin", "America/St_Johns", "Asia/Kathmandu"]) {
    const property = fc.property(
      fc.integer({ min: 0, max: 2 * NOW }),
      (ms) => parseTime(timeText(ms), NOW) === ms,
    );
    inZone(zone, () => fc.assert(property, { seed: 74 }));
  }
  assert.is(
    inZone("America/St_Johns", () => timeText(NOW)),
    "2026-12-28T20:00:00.000-03:30",
  );
});

test.run();
