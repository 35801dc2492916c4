/**
 * This folder lets commands take a time in place of a revision, and shows when and by whom a change was made. Start
 * reading at `parseTime` below, and at `resolve.ts`, which asks the cluster for the revision.
 */
import { InvalidArgumentError } from "commander";
import { offsetText, parsePeriod, TimeError, type TimePeriod } from "../../../base/time-period.ts";
import { integerParser } from "../../command-line.ts";
import { checkedOffsetAt, offsetAt } from "./local-zone.ts";

/** A time from the command line. */
export interface GivenTime extends TimePeriod {
  /** The time as the user wrote it. */
  readonly text: string;
}

export type RevisionOrTime = number | GivenTime;

const EXAMPLES = '1h, "10m ago", "2026-12-28 09:00" or 2026-12-28T09:00:00Z';

/** Returns a parser for a revision of at least `min`, or a time. A bare number is always a revision. */
export function revisionOrTimeParser(min: number): (text: string) => RevisionOrTime {
  return (text) => {
    if (/^[+-]?[\d.]+$/.test(text)) return integerParser(min)(text);
    const period = parseTime(text, Date.now());
    if (period !== undefined) return { text, ...period };
    throw new InvalidArgumentError(
      `Write a revision (a whole number, ${min} or more), or a time such as ${EXAMPLES}.`,
    );
  };
}

/**
 * Parses a time, which is in this machine's time zone unless it has an offset.
 * @returns undefined if the text does not have the form of a time
 * @throws InvalidArgumentError if the text has such a form, but names no single valid period
 */
export function parseTime(text: string, nowMs: number): TimePeriod | undefined {
  try {
    const period = parsePeriod(text, nowMs, checkedOffsetAt);
    if (period !== undefined && period.startMs < 0) throw new TimeError("The time is before 1970.");
    return period;
  } catch (error) {
    throw error instanceof TimeError ? new InvalidArgumentError(error.message) : error;
  }
}

/** Formats a time in RFC 3339 with the local offset. Milliseconds are included, so that it selects the same change again. */
export function timeText(timeMs: number): string {
  const offsetMs = offsetAt(timeMs);
  const local = new Date(timeMs + offsetMs).toISOString();
  return offsetMs === 0 ? local : local.replace("Z", offsetText(offsetMs));
}
