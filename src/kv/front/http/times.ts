import type { KvReadOptions } from "../../client/arguments/call-options.ts";
import { invalid } from "./problem.ts";
import type { ApiRequest } from "./route.ts";

type TimedQuery = Pick<ApiRequest, "query" | "clock">;

/** An RFC 3339 time. A space also stands for the offset's `+`, because a query string decodes `+` as a space. */
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(\.\d+)?(?:Z|([-+ ])([01]\d|2[0-3]):([0-5]\d))$/i;
const AGE = /^(\d+(?:\.\d+)?)([smhd])(?: ago)?$/;
const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export const TIMESTAMP_FORM = "a time with a time zone, such as 2026-12-28T09:00:00Z";
const TIME_FORMS = `${TIMESTAMP_FORM}, or an age such as 10m`;

/** Returns milliseconds since 1970, or undefined if the text is not a valid RFC 3339 time since then. */
export function parseTimestamp(text: string): number | undefined {
  const [, date, time, fraction = ".", sign, hours = 0, minutes = 0] = TIMESTAMP.exec(text) ?? [];
  const wallTime = `${date}T${time}${fraction.padEnd(4, "0").slice(0, 4)}Z`;
  // Compare the round trip, because `Date` turns 30 February into a day in March.
  if (new Date(wallTime).toJSON() !== wallTime) return undefined;
  const offsetMs = (Number(hours) * 60 + Number(minutes)) * 60_000;
  const timeMs = Date.parse(wallTime) + (sign === "-" ? offsetMs : -offsetMs);
  return timeMs < 0 ? undefined : timeMs;
}

/** Parses a timestamp or an age, which counts back from the cluster's clock. */
function parseTime(text: string, clock: ApiRequest["clock"]): number | undefined {
  const [, amount, unit] = AGE.exec(text) ?? [];
  if (unit === undefined) return parseTimestamp(text);
  return Math.max(0, Math.floor(clock.timeOfDayMs() - Number(amount) * UNIT_MS[unit]!));
}

/** Reads a parameter that holds a time. @throws Problem */
export function timeOf({ query, clock }: TimedQuery, name: string): number | undefined {
  const text = query.text(name);
  if (text === undefined) return undefined;
  const timeMs = parseTime(text, clock);
  if (timeMs === undefined) throw invalid(`${name} must be ${TIME_FORMS}; got "${text}"`);
  return timeMs;
}

/** Reads a parameter that holds a revision or a time. A bare number is always a revision. */
function pointOf(
  { query, clock }: TimedQuery,
  name: string,
  least: number,
): { revision?: number | undefined; timeMs?: number } {
  const text = query.text(name);
  if (text === undefined || /^-?\d*$/.test(text)) return { revision: query.integer(name, least) };
  const timeMs = parseTime(text, clock);
  if (timeMs === undefined) throw invalid(`${name} must be a revision, ${TIME_FORMS}; got "${text}"`);
  return { timeMs };
}

/** Returns the revision that a parameter names. For a time, it is the revision that was current then. */
export async function revisionOf(
  { kv, query, clock }: ApiRequest,
  name: string,
  least: number = 1,
): Promise<number | undefined> {
  const { revision, timeMs } = pointOf({ query, clock }, name, least);
  return timeMs === undefined
    ? revision
    : kv.revisionAt(timeMs, { serializable: query.flag("serializable") });
}

/** Like `revisionOf`, but a time selects the first revision at or after it. */
export async function firstRevisionOf(
  { kv, query, clock }: ApiRequest,
  name: string,
): Promise<number | undefined> {
  const { revision, timeMs } = pointOf({ query, clock }, name, 1);
  return timeMs === undefined ? revision : (await kv.revisionAt(Math.max(0, timeMs - 1))) + 1;
}

/** The parameters that `readingOf` reads. */
export const READING: readonly string[] = ["revision", "serializable"];

export async function readingOf(request: ApiRequest): Promise<KvReadOptions> {
  return {
    revision: (await revisionOf(request, "revision")) ?? 0,
    serializable: request.query.flag("serializable"),
  };
}
