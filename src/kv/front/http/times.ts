import { parsePeriod, TimeError, type TimePeriod } from "../../../base/time-period.ts";
import type { KvReadOptions } from "../../client/arguments/call-options.ts";
import { KvError } from "../../client/errors.ts";
import { isNamedBy, oldestVersion } from "../../client/keys/oldest-version.ts";
import { firstRevisionSince } from "../../client/keys/revision-search.ts";
import { invalid } from "./problem.ts";
import type { ApiRequest } from "./route.ts";

/** The space before an offset, if a query string has decoded it from `+`. It follows a time of day, or another space. */
const DECODED_PLUS = /(?<=:\d\d(?:[.,]\d+)?| ) (?=\d\d(?::?\d\d)?$)/;

const TIMESTAMP_FORM = "a time with a time zone, such as 2026-12-28T09:00:00Z";

function unknownZone(): never {
  throw new TimeError("The server does not know your time zone, so add Z or an offset.");
}

/**
 * Parses a time. An age stops at 1970.
 * @param expectation  the start of the error message, which names the parameter and its forms
 * @throws Problem
 */
function periodOf(text: string, nowMs: number, expectation: string): TimePeriod {
  const problem = `${expectation}; got "${text}"`;
  try {
    const period = parsePeriod(text.replace(DECODED_PLUS, "+"), nowMs, unknownZone);
    if (period === undefined) throw invalid(problem);
    if (period.startMs >= 0) return period;
    if (period.form === "age") return { ...period, startMs: 0, endMs: 0 };
    throw new TimeError("The time is before 1970.");
  } catch (error) {
    throw error instanceof TimeError ? invalid(`${problem}. ${error.message}`) : error;
  }
}

/**
 * Parses the time of a write. It must have a date, because any other time can select another revision when the request
 * is repeated.
 * @throws Problem
 */
export function datedPeriodOf(name: string, text: string): TimePeriod {
  const expectation = `${name} must be a revision, or ${TIMESTAMP_FORM}`;
  const period = periodOf(text, 0, expectation);
  if (period.form !== "dated") throw invalid(`${expectation}; got "${text}", which has no date`);
  return period;
}

/** Reads a parameter that holds a revision or a time. A bare number is always a revision. @throws Problem */
export function revisionOrTimeOf(
  { query, clock }: Pick<ApiRequest, "query" | "clock">,
  name: string,
  least: number = 1,
): number | TimePeriod | undefined {
  const text = query.text(name);
  if (text === undefined || /^-?\d*$/.test(text)) return query.integer(name, least);
  const expectation = `${name} must be a revision, ${TIMESTAMP_FORM}, or an age such as 10m`;
  return periodOf(text, clock.timeOfDayMs(), expectation);
}

/** Returns the revision that a parameter names. For a time, it is the revision that was current at its start. */
export async function revisionOf(
  request: ApiRequest,
  name: string,
  least: number = 1,
): Promise<number | undefined> {
  const given = revisionOrTimeOf(request, name, least);
  if (typeof given !== "object") return given;
  return request.kv.revisionAt(given.startMs, { serializable: request.query.flag("serializable") });
}

/** Like `revisionOf`, but a time selects the first revision at or after it. */
export async function firstRevisionOf(request: ApiRequest, name: string): Promise<number | undefined> {
  const given = revisionOrTimeOf(request, name);
  if (typeof given !== "object") return given;
  return firstRevisionSince(request.kv, given.startMs);
}

/** The parameters that `readingOf` reads. */
export const READING: readonly string[] = ["revision", "serializable"];

export async function readingOf(request: ApiRequest): Promise<KvReadOptions> {
  return {
    revision: (await revisionOf(request, "revision")) ?? 0,
    serializable: request.query.flag("serializable"),
  };
}

/** Reads the request's key at its `revision`, which may also name the key's oldest version after a compaction. */
export async function readVersion<Result>(
  request: ApiRequest,
  read: (reading: KvReadOptions) => Promise<Result>,
): Promise<Result> {
  const given = revisionOrTimeOf(request, "revision");
  const serializable = request.query.flag("serializable");
  try {
    return await read(given === undefined ? { revision: 0, serializable } : await readingOf(request));
  } catch (error) {
    if (given === undefined || !(error instanceof KvError && error.code === "COMPACTED")) throw error;
    const oldest = await oldestVersion(request.kv, request.name, serializable);
    if (oldest === undefined || !isNamedBy(oldest, given)) throw error;
    return read({ revision: oldest.readableAt, serializable });
  }
}
