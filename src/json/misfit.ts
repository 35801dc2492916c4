import { brandErrors } from "../base/brand-errors.ts";
import { XdrError, type XdrErrorCode } from "../xdr/index.ts";

const SHOWN_MAX = 40;
const NAMES_MAX = 20;

/**
 * Thrown when bytes or JSON do not match their type. `field` is the full path, such as
 * `args.entries[3].name`.
 */
export class JsonPathError extends XdrError {
  /** The byte offset of the item when decoding, or undefined when encoding. */
  readonly offset: number | undefined;
  /** The message without path and offset. */
  readonly problem: string;

  constructor(code: XdrErrorCode, problem: string, path: string, offset?: number) {
    super(code, offset === undefined ? problem : `${problem}, at byte ${offset}`, path);
    this.offset = offset;
    this.problem = problem;
  }
}

brandErrors({ JsonPathError });

/**
 * Returns an XDR error with one more component at the start of its path. Other errors are returned unchanged.
 * @param step  the path from the container to the failed item, such as `.name` or `[3]`
 * @param offset  the item's byte offset
 */
export function within(error: unknown, step: string, offset?: number): unknown {
  if (error instanceof JsonPathError)
    return new JsonPathError(error.code, error.problem, step + error.field, error.offset ?? offset);
  return error instanceof XdrError ? new JsonPathError(error.code, error.message, step, offset) : error;
}

export function expected(what: string, found: unknown, code: XdrErrorCode = "XDR_OUT_OF_RANGE"): XdrError {
  return new XdrError(code, `expected ${what}, found ${shown(found)}`);
}

export function listed(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  return names.slice(0, NAMES_MAX).join(", ") + more;
}

export function shown(value: unknown): string {
  if (value === undefined) return "nothing";
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (typeof value === "object" && value !== null) return "an object";
  if (Number.isInteger(value) && !Number.isSafeInteger(value)) return "a number beyond 2^53 - 1";
  if (typeof value !== "string") return String(value);
  return JSON.stringify(value.length > SHOWN_MAX ? `${value.slice(0, SHOWN_MAX)}…` : value);
}
