/** Finds the numbers that would change if JSON text were parsed and written again (rule 17.2). */

/** Any 64-bit float can be written with this many significant digits. */
const FLOAT_DIGITS_MAX = 17;
/** Only a number with many digits or a large exponent can change. */
const LONG_NUMBER = /\d(?:[\d.]{15}|[eE][+-]?\d{3})/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** @throws RangeError if `json`, which must be valid, has a number that `JSON.parse` rounds */
export function requireExactNumbers(json: string): void {
  if (!LONG_NUMBER.test(json)) return;
  for (const token of json.match(STRING_OR_NUMBER) ?? []) {
    if (!token.startsWith('"') && LONG_NUMBER.test(token) && isRounded(token))
      throw new RangeError(
        `the number ${token} would be rounded to ${Number(token)}; store it as a string, or use another codec`,
      );
  }
}

function isRounded(literal: string): boolean {
  const number = Number(literal);
  if (!/[.eE]/.test(literal)) return String(number) !== literal;
  const mantissa = literal.replace(/\.|[eE].*/g, "");
  const digits = /[1-9](?:\d*[1-9])?/.exec(mantissa)?.[0].length ?? 0;
  return digits > FLOAT_DIGITS_MAX || !Number.isFinite(number) || (number === 0 && digits > 0);
}
