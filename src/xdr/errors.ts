import { brandErrors } from "../base/brand-errors.ts";

/** The reason why encoding or decoding failed. These codes are stable, so programs can test for them. */
export type XdrErrorCode =
  /** The bytes end before the value does. */
  | "XDR_TRUNCATED"
  /** Bytes are left over after the value. */
  | "XDR_TRAILING"
  /** A variable-length item is longer than its bound, or than the bytes that remain. */
  | "XDR_TOO_LONG"
  /** A fixed-length item has the wrong length. */
  | "XDR_BAD_LENGTH"
  /** Padding bytes are not zero (RFC 4506 §3). */
  | "XDR_BAD_PADDING"
  /** A bool is neither 0 nor 1 (RFC 4506 §4.4). */
  | "XDR_BAD_BOOL"
  /** A value is not a member of its enum (RFC 4506 §4.3). */
  | "XDR_BAD_ENUM"
  /** A discriminant selects no arm of its union (RFC 4506 §4.15). */
  | "XDR_BAD_UNION"
  /** A string contains a lone surrogate that does not represent a preserved byte. */
  | "XDR_BAD_STRING"
  /** A number does not fit its type, or a value has the wrong JavaScript type. */
  | "XDR_OUT_OF_RANGE"
  /** Values nest deeper than the reader's `depthLimit`. */
  | "XDR_TOO_DEEP";

const SHOWN_MAX = 40;

/**
 * The error thrown for invalid bytes or values. `field` identifies the item by its name in the `.x` file, for
 * example `put_args.key`.
 */
export class XdrError extends Error {
  override readonly name: string = "XdrError";
  readonly code: XdrErrorCode;
  readonly field: string | undefined;

  constructor(code: XdrErrorCode, problem: string, field?: string) {
    super(field === undefined ? problem : `${field}: ${problem}`);
    this.code = code;
    this.field = field;
  }
}

brandErrors({ XdrError });

export function outOfRange(value: unknown, type: string, field: string | undefined): XdrError {
  return new XdrError("XDR_OUT_OF_RANGE", `${describe(value)} is not of type ${type}`, field);
}

/**
 * Describes a value of the wrong JavaScript type, without calling its `toString`, which may be missing or
 * throw.
 */
function describe(value: unknown): string {
  if (typeof value === "function") return "a function";
  if (typeof value === "object" && value !== null) return Object.prototype.toString.call(value);
  if (typeof value !== "string") return String(value);
  return JSON.stringify(value.length > SHOWN_MAX ? `${value.slice(0, SHOWN_MAX)}…` : value);
}
