/** Evaluates the number, character and string literals of a `.x` file. */

const NUMBER = /^-?(?:0[xX][0-9A-Fa-f]+|0[0-7]*|[1-9][0-9]*)$/;
const C_SUFFIX = /(?:[uU][lL]{0,2}|[lL]{1,2}[uU]?)$/;

const INTMAX_MAX = 2n ** 63n - 1n;

/** The most digits in a number; longer ones would be slow to compute with. */
const DIGITS_MAX = 1000;

/** The simple escapes of C: what follows the backslash, and its code. */
const ESCAPES: ReadonlyMap<string, number> = new Map([
  ["a", 7],
  ["b", 8],
  ["t", 9],
  ["n", 10],
  ["v", 11],
  ["f", 12],
  ["r", 13],
  ['"', 34],
  ["'", 39],
  ["?", 63],
  ["\\", 92],
]);

/** Matches a line continuation, which C removes, or an escape sequence. */
const ESCAPE = /\\[ \t]*\r?\n|\\(?:x([0-9A-Fa-f]{1,2})|([0-7]{1,3})|(.))/gs;

/** Why a number literal is invalid; undefined if it is valid. */
export function numberProblem(text: string): string | undefined {
  if (text.length > DIGITS_MAX) return `a number of more than ${DIGITS_MAX} digits`;
  if (NUMBER.test(text)) return undefined;
  return /^-?0[0-9]+$/.test(text) ? `"${text}" is not an octal number` : `"${text}" is not a number`;
}

/** Evaluates a valid number literal. A leading 0 means octal, and a leading 0x hexadecimal (RFC 4506 §6.2). */
export function numberValue(text: string): bigint {
  const digits = text.replace("-", "").replace(/^0(?=[0-7])/, "0o");
  const magnitude = BigInt(digits);
  return text.startsWith("-") ? -magnitude : magnitude;
}

/** Evaluates a C integer literal, which may have a suffix such as `UL`. Returns undefined if it is invalid. */
export function cNumberValue(text: string): bigint | undefined {
  const bare = text.replace(C_SUFFIX, "");
  return numberProblem(bare) === undefined ? numberValue(bare) : undefined;
}

/** Whether a C literal is unsigned because it has a `U` suffix or is too large for any signed type. */
export function isUnsignedInC(text: string): boolean {
  const [suffix = ""] = C_SUFFIX.exec(text) ?? [];
  return /u/i.test(suffix) || (cNumberValue(text) ?? 0n) > INTMAX_MAX;
}

/** Returns the code of a character literal, or undefined unless it contains exactly one ASCII character. */
export function characterCode(quoted: string): number | undefined {
  const text = unquoted(quoted);
  const code = text.charCodeAt(0);
  return text.length === 1 && code < 128 ? code : undefined;
}

/** Returns the contents of a quoted literal, with C escape sequences decoded. */
export function unquoted(quoted: string): string {
  return quoted.slice(1, -1).replace(ESCAPE, (_, hex?: string, octal?: string, other: string = "") => {
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
    if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
    const code = ESCAPES.get(other);
    return code === undefined ? other : String.fromCharCode(code);
  });
}
