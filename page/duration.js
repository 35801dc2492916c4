/**
 * The parser of every duration that a user types. The programs import it from here, because the page has no build step.
 * `duration.d.ts` declares it for them.
 */

const SECOND_MS = 1_000;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** @type {readonly (readonly [name: RegExp, ms: number])[]} */
const UNITS = [
  [/^ms$/, 1],
  [/^(s|secs?|seconds?)$/i, SECOND_MS],
  // A capital M could mean months, so it is not accepted.
  [/^m$/, MINUTE_MS],
  [/^(mins?|minutes?)$/i, MINUTE_MS],
  [/^(h|hrs?|hours?)$/i, 60 * MINUTE_MS],
  [/^(d|days?)$/i, DAY_MS],
  [/^(w|weeks?)$/i, 7 * DAY_MS],
];

export const DURATION_UNITS = "ms, s, m (minutes), h, d and w";

/**
 * Parses a duration such as `1.5s`, `1h30m` or `2 days`.
 * @param {string} text
 * @returns {number | undefined} whole milliseconds, NaN if a unit is unknown, or undefined if the text has another form
 */
export function parseDuration(text) {
  let ms = 0;
  let length = 0;
  for (const [term, count, name = ""] of text.matchAll(/\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*/giy)) {
    ms += Number(count) * (UNITS.find(([pattern]) => pattern.test(name))?.[1] ?? Number.NaN);
    length += term.length;
  }
  return length > 0 && length === text.length ? Math.round(ms) : undefined;
}
