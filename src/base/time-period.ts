/** The parser of the times that a user types, on the command line or in an HTTP request. */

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
 * Returns the user's time zone, as a name or an offset that `Temporal` accepts.
 * @throws TimeError if the zone is not known
 */
export type LocalZone = () => string;

/** A text has the form of a time, but names no single valid period. The message is one or more sentences. */
export class TimeError extends Error {
  override readonly name: string = "TimeError";
}

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^ms$/, 1],
  [/^(s|secs?|seconds?)$/i, SECOND_MS],
  // A capital M could mean months, so it is not accepted.
  [/^m$/, MINUTE_MS],
  [/^(mins?|minutes?)$/i, MINUTE_MS],
  [/^(h|hrs?|hours?)$/i, 60 * MINUTE_MS],
  [/^(d|days?)$/i, DAY_MS],
  [/^(w|weeks?)$/i, 7 * DAY_MS],
];

const DATE = /(?<date>\d{4}-\d\d-\d\d)/.source;
const CLOCK = /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?/.source;
const ZONE = /(?<zone>Z|UTC|[+-]\d\d(?::?\d\d)?)/.source;
/** An offset needs a space after a date, so that `2026-12-28-09:00` is not taken for a whole day. */
const DAY = new RegExp(`^${DATE}(?:(?: |(?=Z))${ZONE})?$`, "i");
const DAY_AND_CLOCK = new RegExp(`^(?:${DATE}[T ])?${CLOCK}(?: ?${ZONE})?$`, "i");

type Fields = Partial<Record<"date" | "hour" | "minute" | "second" | "fraction" | "zone", string>>;

/**
 * Parses a date or a time of day or both, with an optional offset, or an age before `nowMs`.
 * @param localZone  is called only for a time without an offset
 * @returns undefined if the text has none of these forms
 * @throws TimeError
 */
export function parsePeriod(text: string, nowMs: number, localZone: LocalZone): TimePeriod | undefined {
  const words = text.trim().replace(/\s+/g, " ");
  const ageMs = parseAge(words);
  if (ageMs !== undefined) {
    const timeMs = Math.round(nowMs - ageMs);
    return { startMs: timeMs, endMs: timeMs, form: "age" };
  }
  const fields: Fields | undefined = (DAY.exec(words) ?? DAY_AND_CLOCK.exec(words))?.groups;
  if (fields === undefined) return undefined;
  const zone = (): string => (fields.zone === undefined ? localZone() : parseOffset(fields.zone));
  const date =
    fields.date ??
    Temporal.Instant.fromEpochMilliseconds(Math.floor(nowMs))
      .toZonedDateTimeISO(zone())
      .toPlainDate()
      .toString();
  const wall = wallTimeOf(date, fields);
  if (fields.hour === undefined) return dayOf(wall.toPlainDate(), zone());
  const startMs = fromWallTime(wall, zone(), `${date}T${clockText(fields)}`);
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
  const duration = text.replace(/ ago$/i, "");
  let ageMs = 0;
  let length = 0;
  for (const [term, count, name] of duration.matchAll(/(\d+(?:\.\d+)?) ?([a-z]+) ?/giy)) {
    const unitMs = UNITS.find(([pattern]) => pattern.test(name!))?.[1];
    if (unitMs === undefined) throw new TimeError("The units are ms, s, m, h, d and w.");
    ageMs += Number(count) * unitMs;
    length += term.length;
  }
  return length > 0 && length === duration.length ? ageMs : undefined;
}

/** Returns a typed offset in the form `+05:30`. */
function parseOffset(zone: string): string {
  const [, sign = "+", hours = "00", minutes = "00"] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  if (Number(hours) > 23 || Number(minutes) > 59)
    throw new TimeError(`There is no time zone with the offset ${zone}.`);
  return `${sign}${hours}:${minutes}`;
}

/** Returns a wall time: a date and a time of day without a zone. */
function wallTimeOf(
  date: string,
  { hour = "0", minute = "00", second = "00", fraction = "" }: Fields,
): Temporal.PlainDateTime {
  // RFC 3339 allows a leap second, which the system's clock does not count.
  const seconds = second === "60" ? "59.999" : `${second}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  try {
    return Temporal.PlainDateTime.from(`${date}T${hour.padStart(2, "0")}:${minute}:${seconds}`);
  } catch {
    throw new TimeError("There is no such date or time of day.");
  }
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
 * Converts a wall time to UTC. It rejects a time that a change of the clocks skips or repeats.
 * @param wallText  the wall time, as the advice in an error shows it
 */
function fromWallTime(wall: Temporal.PlainDateTime, zone: string, wallText: string): number {
  const earlier = wall.toZonedDateTime(zone, { disambiguation: "earlier" });
  const later = wall.toZonedDateTime(zone, { disambiguation: "later" });
  if (earlier.equals(later)) return earlier.epochMilliseconds;
  const problem = wall.equals(earlier.toPlainDateTime())
    ? "This local time is ambiguous, because the clocks were put back."
    : "This local time does not exist, because the clocks were put forward.";
  const start = wall.toString({ smallestUnit: wall.millisecond === 0 ? "second" : "millisecond" });
  const starts = `${start}${earlier.offset} or ${start}${later.offset}`;
  const example = wallText + earlier.offset;
  throw new TimeError(`${problem} It could start at ${starts}. Add one of these offsets, as in ${example}.`);
}

/** Returns a day, from its first existing moment to its last. A change of the clocks can repeat or skip midnight. */
function dayOf(date: Temporal.PlainDate, zone: string): TimePeriod {
  const startMs = date.toZonedDateTime(zone).epochMilliseconds;
  const endMs = date.add({ days: 1 }).toZonedDateTime(zone).epochMilliseconds - 1;
  if (endMs < startMs)
    throw new TimeError("This local date does not exist, because the clocks were put forward.");
  return { startMs, endMs, form: "dated" };
}
