import { readFileSync } from "node:fs";
import { offsetText, TimeError } from "../../../base/time-period.ts";

const MINUTE_MS = 60_000;

/** A POSIX rule without daylight saving time, such as `JST-9` or `<+03>-3`. Its offset counts westwards. */
const FIXED_RULE = /^(?:[a-z]{3,}|<[^>]+>)([+-]?)(\d\d?)(?::(\d\d))?$/i;

/** Returns how far Node's time zone is ahead of UTC at a time. */
export function offsetAt(timeMs: number): number {
  return Math.round(-new Date(timeMs).getTimezoneOffset()) * MINUTE_MS;
}

/**
 * Like `offsetAt`, for reading a local time. Node silently uses another zone if it does not understand `TZ`.
 * @throws TimeError if Node's zone is not the zone that `TZ` describes
 */
export function checkedOffsetAt(timeMs: number): number {
  const zone = process.env["TZ"] ?? "";
  if (zone === "" || isInUse(zone.replace(/^:/, ""))) return offsetAt(timeMs);
  throw new TimeError(
    `The time zone TZ=${zone} is not understood. Add an offset such as +01:00 to the time, or set TZ to a name such as Europe/Berlin.`,
  );
}

/** @param zone  a POSIX rule, the path of a zone file, or a zone's name */
function isInUse(zone: string): boolean {
  const nowMs = Date.now();
  const offsetMs = offsetAt(nowMs);
  const fixed = FIXED_RULE.exec(zone.startsWith("/") ? ruleInFile(zone) : zone);
  if (fixed === null)
    return offsetOfName(zone.replace(/^(posix|right)\//, ""), nowMs) === offsetText(offsetMs);
  const [, sign, hours, minutes = "0"] = fixed;
  return (sign === "-" ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS === offsetMs;
}

/**
 * Returns the POSIX rule on the last line of a zone file (RFC 8536 §3.3), or "" if the file cannot be read. Node takes
 * only the standard offset from such a file.
 */
function ruleInFile(path: string): string {
  try {
    return readFileSync(path, "latin1").split("\n").at(-2) ?? "";
  } catch {
    return "";
  }
}

/** Returns a named zone's offset, as in `+01:00`, or undefined if there is no such zone. */
function offsetOfName(timeZone: string, timeMs: number): string | undefined {
  try {
    const text = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" }).format(timeMs);
    return text.split("GMT")[1] || "+00:00";
  } catch {
    return undefined;
  }
}
