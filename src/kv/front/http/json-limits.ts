import { encodingOf } from "../../../base/text-encoding.ts";
import { invalid, type Problem } from "./problem.ts";

/** The limit on JSON nesting. A valid body has three levels. */
const DEPTH_MAX = 16;
/** The limit on the items in a JSON body. The largest valid transaction has about 10,000 items. */
const ITEMS_MAX = 20_000;

const [QUOTE, BACKSLASH, COLON, COMMA, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] =
  Buffer.from('"\\:,[]{}');

/**
 * Returns a problem for JSON that would be expensive to parse. `JSON.parse` cannot be interrupted, and a few megabytes of brackets
 * cost it a second and hundreds of megabytes. Syntax errors are left for the parser to report.
 */
export function exceededJsonLimit(utf8: Buffer): Problem | undefined {
  let depth = 0;
  let items = 0;
  let strings = 0;
  for (let at = 0; at < utf8.length; at++) {
    const code = utf8[at];
    if (code === QUOTE) {
      // Stop scanning if there are more than two strings per item. That is a syntax error, at which `JSON.parse` stops
      // too.
      strings += 1;
      if (strings > 2 * items + 1) return undefined;
      at = closingQuote(utf8, at);
    } else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) {
      depth -= 1;
    } else if (code === COMMA || code === OPEN_ARRAY || code === OPEN_OBJECT) {
      if (code !== COMMA) depth += 1;
      items += 1;
      if (depth > DEPTH_MAX) return invalid(`the body is nested more than ${DEPTH_MAX} levels deep`);
      if (items > ITEMS_MAX) return invalid(`the body has more than ${ITEMS_MAX} fields and array items`);
    }
  }
  return undefined;
}

/** Checks the start of a body. Other encodings than UTF-8 are only checked when the body is complete. */
export function exceededJsonLimitAtStart(start: Buffer): Problem | undefined {
  return encodingOf(start) === "utf-8" ? exceededJsonLimit(start) : undefined;
}

/** An object or array that is being scanned. */
interface Container {
  readonly values: Map<string, Buffer>;
  field?: { readonly name: string; readonly valueStart: number };
}

/** Finds a field that one object of valid JSON has twice with different values. `JSON.parse` drops the first value. */
export function conflictingField(utf8: Buffer): string | undefined {
  const open: Container[] = [];
  let stringStart = 0;
  for (let at = 0; at < utf8.length; at++) {
    const code = utf8[at];
    if (code === QUOTE) {
      stringStart = at;
      at = closingQuote(utf8, at);
    } else if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
      open.push({ values: new Map() });
    } else if (code === COLON) {
      open.at(-1)!.field = { name: JSON.parse(utf8.toString("utf8", stringStart, at)), valueStart: at + 1 };
    } else if (code === COMMA || code === CLOSE_ARRAY || code === CLOSE_OBJECT) {
      const { values, field } = code === COMMA ? open.at(-1)! : open.pop()!;
      if (field === undefined) continue;
      const value = utf8.subarray(field.valueStart, at);
      const earlier = values.get(field.name);
      if (earlier !== undefined && earlier.toString().trim() !== value.toString().trim()) return field.name;
      values.set(field.name, value);
    }
  }
  return undefined;
}

function closingQuote(utf8: Buffer, opening: number): number {
  const next = utf8.indexOf(QUOTE!, opening + 1);
  if (next !== -1 && utf8[next - 1] !== BACKSLASH) return next;
  let at = opening + 1;
  while (at < utf8.length && utf8[at] !== QUOTE) at += utf8[at] === BACKSLASH ? 2 : 1;
  return at;
}
