import { test } from "uvu";
import * as assert from "uvu/assert";
import { parseTime, revisionOrTimeParser, timeText } from "../../../../src/cli/kv-client/time/time-text.ts";
import fc from "../../../support/fast-check.ts";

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
  return inZone(zone, () => new Date(parseTime(text, NOW)!.startMs).toISOString());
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
    assert.is(NOW - parseTime(text, NOW)!.startMs, age * 1_000, text);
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

test("a printed time is parsed to the same millisecond in every time zone", async () => {
  for (const zone of ["UTC", "Europe/Berlin", "America/St_Johns", "Asia/Kathmandu"]) {
    const property = fc.property(fc.integer({ min: 0, max: 2 * NOW }), (ms) =>
      inZone(zone, () => parseTime(timeText(ms), NOW)?.startMs === ms),
    );
    await fc.assert(property, { seed: 74 });
  }
  assert.is(
    inZone("America/St_Johns", () => timeText(NOW)),
    "2026-12-28T20:00:00.000-03:30",
  );
});

test("a time covers the unit of its last digit, and a local day follows the clocks", () => {
  const lengthMs = (text: string, zone = "Europe/Berlin"): number => {
    const { startMs, endMs } = inZone(zone, () => parseTime(text, NOW)!);
    return endMs + 1 - startMs;
  };
  const hourMs = 3_600_000;
  const lengths = {
    "2026-12-28": 24 * hourMs,
    "2026-10-25Z": 24 * hourMs,
    "2026-10-25 +02:00": 24 * hourMs,
    "2026-10-25": 25 * hourMs,
    "2026-03-29": 23 * hourMs,
    "09:00": 60_000,
    "09:00:07": 1_000,
    "09:00:07.5": 100,
    "09:00:07.500": 1,
    "09:00:07.500123": 1,
    "1h": 1,
  };
  for (const [text, expected] of Object.entries(lengths)) assert.is(lengthMs(text), expected, text);
  // These zones repeat or skip the last hour of the day.
  assert.is(lengthMs("2023-04-01", "America/Santiago"), 25 * hourMs);
  assert.is(lengthMs("2023-09-02", "America/Santiago"), 24 * hourMs);
  assert.is(lengthMs("2024-03-30", "America/Nuuk"), 23 * hourMs);
  assert.is(parseTime("2026-12-28-09:00", NOW), undefined);
});

test("a local time is rejected if Node does not follow TZ, and a time with an offset never is", () => {
  for (const zone of ["EST5EDT,M3.2.0,M11.1.0", "IST-5:30", "<+03>-3", "Europe/Berlim", "/no/such/zone"]) {
    assert.throws(() => utc("2026-12-28 09:00", zone), /TZ=.* is not understood/, zone);
    assert.is(utc("2026-12-28 09:00+01:00", zone), "2026-12-28T08:00:00.000Z");
    assert.is(utc("1h", zone), "2026-12-28T22:30:00.000Z");
  }
  const hours = { "": "09", UTC: "09", UTC0: "09", "JST-9": "00", EST5EDT: "14", ":Europe/Berlin": "08" };
  for (const [zone, hour] of Object.entries(hours))
    assert.is(utc("2026-12-28 09:00", zone), `2026-12-28T${hour}:00:00.000Z`, zone);
});

test("a day starts at its first existing moment, also if midnight is skipped or repeated", () => {
  assert.is(utc("2026-09-06", "America/Santiago"), "2026-09-06T04:00:00.000Z");
  assert.is(utc("2026-11-01", "America/Havana"), "2026-11-01T04:00:00.000Z");
  assert.throws(() => utc("2011-12-30", "Pacific/Apia"), /does not exist/);
});

test("the advice at a change of the clocks keeps the typed precision", () => {
  for (const clock of ["02:30", "02:30:00", "02:30:00.0", "02:30:00.000"])
    assert.throws(() => utc(`2026-10-25 ${clock}`), new RegExp(`as in 2026-10-25T${clock}\\+02:00`));
});

test.run();
