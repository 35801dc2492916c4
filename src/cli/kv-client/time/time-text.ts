/**
 * This folder lets commands take a time in place of a revision, and shows when and by whom a change was made. Start
 * reading at `parseTime` below, and at `resolve.ts`, which asks the cluster for the revision.
 */
import { InvalidArgumentError } from "commander";
import { integerParser } from "../../command-line.ts";

/** A time from the command line. */
export interface GivenTime {
  /** The time as the user wrote it. */
  readonly text: string;
  /** UTC, in milliseconds since 1970. */
  readonly timeMs: number;
}

export type RevisionOrTime = number | GivenTime;

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^ms$/, 1],
  [/^(s|secs?|seconds?)$/i, 1_000],
  // A capital M could mean months, so it is not accepted.
  [/^m$/, MINUTE_MS],
  [/^(mins?|minutes?)$/i, MINUTE_MS],
  [/^(h|hrs?|hours?)$/i, 60 * MINUTE_MS],
  [/^(d|days?)$/i, DAY_MS],
  [/^(w|weeks?)$/i, 7 * DAY_MS],
];

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](?=\d)|$)/i;
const TIME_OF_DAY = /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/i;
const EXAMPLES = '1h, "10m ago", "2026-12-28 09:00" or 2026-12-28T09:00:00Z';

/** Returns a parser for a revision of at least `min`, or a time. A bare number is always a revision. */
export function revisionOrTimeParser(min: number): (text: string) => RevisionOrTime {
  return (text) => {
    if (/^[+-]?[\d.]+$/.test(text)) return integerParser(min)(text);
    const timeMs = parseTime(text, Date.now());
    if (timeMs !== undefined) return { text, timeMs };
    throw new InvalidArgumentError(
      `Write a revision (a whole number, ${min} or more), or a time such as ${EXAMPLES}.`,
    );
  };
}

/**
 * Parses an RFC 3339 time, a local date or time of day or both, or a duration before `nowMs`.
 * @returns UTC in milliseconds since 1970, or undefined if the text has none of these forms
 * @throws InvalidArgumentError if the text has such a form, but names no single valid time
 */
export function parseTime(text: string, nowMs: number): number | undefined {
  const words = text.trim().replace(/\s+/g, " ");
  const agoMs = parseAge(words);
  const timeMs = agoMs === undefined ? parseDateAndTime(words, nowMs) : Math.round(nowMs - agoMs);
  if (timeMs !== undefined && timeMs < 0) throw new InvalidArgumentError("The time is before 1970.");
  return timeMs;
}

/** Formats a time in RFC 3339 with the local offset. Milliseconds are included, so that it selects the same change again. */
export function timeText(timeMs: number): string {
  const offsetMs = offsetAt(timeMs);
  const local = new Date(timeMs + offsetMs).toISOString();
  return offsetMs === 0 ? local : local.replace("Z", offsetText(offsetMs));
}

/** Parses a duration such as `1h30m` or `2 days ago`. Returns undefined if the text has another form. */
function parseAge(text: string): number | undefined {
  if (/^now$/i.test(text)) return 0;
  const duration = text.replace(/ ago$/i, "");
  let ageMs = 0;
  let length = 0;
  for (const [term, count, name] of duration.matchAll(/(\d+(?:\.\d+)?) ?([a-z]+) ?/giy)) {
    const unitMs = UNITS.find(([pattern]) => pattern.test(name!))?.[1];
    if (unitMs === undefined) throw new InvalidArgumentError("The units are ms, s, m, h, d and w.");
    ageMs += Number(count) * unitMs;
    length += term.length;
  }
  return length > 0 && length === duration.length ? ageMs : undefined;
}

function parseDateAndTime(text: string, nowMs: number): number | undefined {
  const [datePart = "", givenDate] = DATE.exec(text) ?? [];
  const rest = text.slice(datePart.length);
  const parts = TIME_OF_DAY.exec(givenDate !== undefined && rest === "" ? "00:00" : rest);
  if (parts === null) return undefined;
  const [, hour = "", minute, second = "00", fraction = "", zone] = parts;
  const offsetMs = zone === undefined ? undefined : parseOffset(zone);
  const date = givenDate ?? new Date(nowMs + (offsetMs ?? offsetAt(nowMs))).toISOString().slice(0, 10);
  // RFC 3339 allows a leap second, which the system's clock does not count.
  const seconds = second === "60" ? "59.999" : `${second}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  const iso = `${date}T${hour.padStart(2, "0")}:${minute}:${seconds}Z`;
  const wallMs = Date.parse(iso);
  // `Date.parse` turns February 30 into a day in March.
  if (Number.isNaN(wallMs) || new Date(wallMs).toISOString() !== iso)
    throw new InvalidArgumentError("There is no such date or time of day.");
  return offsetMs === undefined ? fromLocalTime(wallMs) : wallMs - offsetMs;
}

function parseOffset(zone: string): number {
  const [, sign, hours = "0", minutes = "0"] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  if (Number(hours) > 23 || Number(minutes) > 59)
    throw new InvalidArgumentError(`There is no time zone with the offset ${zone}.`);
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/**
 * Converts a local time to UTC. `Date` would silently pick one of two readings when the clocks change.
 * @param wallMs  the local date and time, read as if they were UTC
 */
function fromLocalTime(wallMs: number): number {
  const nearby = [...new Set([offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)])];
  const valid = nearby.filter((offsetMs) => offsetAt(wallMs - offsetMs) === offsetMs);
  if (valid.length === 1) return wallMs - valid[0]!;
  const problem =
    valid.length === 0
      ? "This local time does not exist, because the clocks were put forward."
      : "This local time is ambiguous, because the clocks were put back.";
  const wall = new Date(wallMs).toISOString().replace(/(\.000)?Z$/, "");
  const choices = nearby.map((offsetMs) => wall + offsetText(offsetMs));
  throw new InvalidArgumentError(`${problem} Write ${choices.join(" or ")}.`);
}

/** Returns how far the local time zone is ahead of UTC at a time. */
function offsetAt(timeMs: number): number {
  return Math.round(-new Date(timeMs).getTimezoneOffset()) * MINUTE_MS;
}

function offsetText(offsetMs: number): string {
  const hoursAndMinutes = new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return `${offsetMs < 0 ? "-" : "+"}${hoursAndMinutes}`;
}
