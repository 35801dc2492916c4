/** The parser of the times that a user types, on the command line or in an HTTP request. */
import { DURATION_UNITS, parseDuration } from "./duration.ts";

/** The period that a typed time covers: a day, a minute, a second or a fraction of a second. */
export interface TimePeriod {
  /** The period's first millisecond, in UTC since 1970. It is negative for an earlier time. */
  readonly startMs: number;
  /** The period's last millisecond. */
  readonly endMs: number;
  /** Only a dated time is independent of the clock. A time of day means today, and an age covers one millisecond. */
  readonly form: "dated" | "time of day" | "age";
}

/**
 * Returns how far the user's time zone is ahead of UTC at a time, in milliseconds.
 * @throws TimeError if the zone is not known
 */
export type LocalOffset = (timeMs: number) => number;

/** A text has the form of a time, but names no single valid period. The message is one or more sentences. */
export class TimeError extends Error {
  override readonly name: string = "TimeError";
}

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

const DATE = /(?<date>\d{4}-\d\d-\d\d)/.source;
const CLOCK = /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?/.source;
const ZONE = /(?<zone>Z|UTC|[+-]\d\d(?::?\d\d)?)/.source;
/** An offset needs a space after a date, so that `2026-12-28-09:00` is not taken for a whole day. */
const DAY = new RegExp(`^${DATE}(?:(?: |(?=Z))${ZONE})?$`, "i");
const DAY_AND_CLOCK = new RegExp(`^(?:${DATE}[T ])?${CLOCK}(?: ?${ZONE})?$`, "i");

type Fields = Partial<Record<"date" | "hour" | "minute" | "second" | "fraction" | "zone", string>>;

/**
 * Parses a date or a time of day or both, with an optional offset, or an age before `nowMs`.
 * @param localOffset  is called only for a time without an offset
 * @returns undefined if the text has none of these forms
 * @throws TimeError
 */
export function parsePeriod(text: string, nowMs: number, localOffset: LocalOffset): TimePeriod | undefined {
  const words = text.trim().replace(/\s+/g, " ");
  const ageMs = parseAge(words);
  if (ageMs !== undefined) {
    const timeMs = Math.round(nowMs - ageMs);
    return { startMs: timeMs, endMs: timeMs, form: "age" };
  }
  const fields: Fields | undefined = (DAY.exec(words) ?? DAY_AND_CLOCK.exec(words))?.groups;
  if (fields === undefined) return undefined;
  const { zone } = fields;
  const offsetAt = zone === undefined ? localOffset : (): number => parseOffset(zone);
  const date = fields.date ?? new Date(nowMs + offsetAt(nowMs)).toISOString().slice(0, 10);
  const wallMs = wallTimeOf(date, fields);
  if (fields.hour === undefined) return dayFrom(wallMs, offsetAt);
  const startMs = fromWallTime(wallMs, offsetAt, `${date}T${clockText(fields)}`);
  return {
    startMs,
    endMs: startMs + lengthOf(fields) - 1,
    form: fields.date === undefined ? "time of day" : "dated",
  };
}

/** Formats an offset from UTC, as in `+05:30`. */
export function offsetText(offsetMs: number): string {
  const hoursAndMinutes = new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return `${offsetMs < 0 ? "-" : "+"}${hoursAndMinutes}`;
}

/** Parses a duration such as `1h30m` or `2 days ago`. Returns undefined if the text has another form. */
function parseAge(text: string): number | undefined {
  if (/^now$/i.test(text)) return 0;
  const ageMs = parseDuration(text.replace(/ ago$/i, ""));
  if (Number.isNaN(ageMs)) throw new TimeError(`The units are ${DURATION_UNITS}.`);
  return ageMs;
}

function parseOffset(zone: string): number {
  const [, sign, hours = "0", minutes = "0"] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  if (Number(hours) > 23 || Number(minutes) > 59)
    throw new TimeError(`There is no time zone with the offset ${zone}.`);
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/** Returns a wall time: the date and the time of day, read as if they were UTC. */
function wallTimeOf(
  date: string,
  { hour = "0", minute = "00", second = "00", fraction = "" }: Fields,
): number {
  // RFC 3339 allows a leap second, which the system's clock does not count.
  const seconds = second === "60" ? "59.999" : `${second}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  const iso = `${date}T${hour.padStart(2, "0")}:${minute}:${seconds}Z`;
  // Compare the round trip, because `Date` turns February 30 into a day in March.
  if (new Date(iso).toJSON() !== iso) throw new TimeError("There is no such date or time of day.");
  return Date.parse(iso);
}

/** Returns the length of the period that a time of day covers, which is the unit of its last digit. */
function lengthOf({ second, fraction = "" }: Fields): number {
  if (second === undefined) return MINUTE_MS;
  return second === "60" ? 1 : Math.max(1, SECOND_MS / 10 ** fraction.length);
}

/** Formats a time of day with the precision with which it was typed, so that it covers a period of the same length. */
function clockText({ hour = "0", minute, second, fraction }: Fields): string {
  const secondPart = second === undefined ? "" : `:${second}`;
  const fractionPart = fraction === undefined ? "" : `.${fraction}`;
  return `${hour.padStart(2, "0")}:${minute}${secondPart}${fractionPart}`;
}

/**
 * Converts a wall time to UTC. `Date` would silently pick one of two readings when the clocks change.
 * @param wallText  the wall time, as the advice in an error shows it
 */
function fromWallTime(wallMs: number, offsetAt: LocalOffset, wallText: string): number {
  const { nearby, valid } = offsetsAround(wallMs, offsetAt);
  if (valid.length === 1) return wallMs - valid[0]!;
  const problem =
    valid.length === 0
      ? "This local time does not exist, because the clocks were put forward."
      : "This local time is ambiguous, because the clocks were put back.";
  const wall = new Date(wallMs).toISOString().replace(/(\.000)?Z$/, "");
  const starts = nearby.map((offsetMs) => wall + offsetText(offsetMs)).join(" or ");
  const example = wallText + offsetText(nearby[0]!);
  throw new TimeError(`${problem} It could start at ${starts}. Add one of these offsets, as in ${example}.`);
}

/** Returns a day, from its first existing moment to its last. A change of the clocks can repeat or skip midnight. */
function dayFrom(midnightWallMs: number, offsetAt: LocalOffset): TimePeriod {
  const { nearby, valid } = offsetsAround(midnightWallMs, offsetAt);
  const startMs = midnightWallMs - (valid[0] ?? nearby[0]!);
  const endMs = endOfDay(midnightWallMs, offsetAt);
  if (endMs < startMs)
    throw new TimeError("This local date does not exist, because the clocks were put forward.");
  return { startMs, endMs, form: "dated" };
}

/** Returns the last millisecond of a day, in UTC. A change of the clocks can repeat or skip the day's last hour. */
function endOfDay(midnightWallMs: number, offsetAt: LocalOffset): number {
  const wallMs = midnightWallMs + DAY_MS - 1;
  const { nearby, valid } = offsetsAround(wallMs, offsetAt);
  return wallMs - (valid.at(-1) ?? nearby.at(-1)!);
}

/** Returns a zone's offsets within a day of a wall time, earliest first, and those with which that time exists. */
function offsetsAround(wallMs: number, offsetAt: LocalOffset): { nearby: number[]; valid: number[] } {
  const nearby = [...new Set([offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)])];
  return { nearby, valid: nearby.filter((offsetMs) => offsetAt(wallMs - offsetMs) === offsetMs) };
}
