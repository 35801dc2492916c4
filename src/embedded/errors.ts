import { brandErrors } from "../base/brand-errors.ts";
import type { KvServerErrorCode } from "../kv/platform/server-error.ts";

export type EmbeddedServerErrorCode =
  | KvServerErrorCode
  /** The server's process was ended by a signal that did not come from `stop`, `kill` or `close`. */
  | "KILLED"
  /** The cluster had no leader in time, or a server did not stop in time. */
  | "TIMEOUT"
  /** The application has closed or stopped the server or cluster. */
  | "CLOSED";

/** The error of an embedded server or cluster. */
export class EmbeddedServerError extends Error {
  override readonly name: string = "EmbeddedServerError";
  readonly code: EmbeddedServerErrorCode;

  constructor(code: EmbeddedServerErrorCode, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}

brandErrors({ EmbeddedServerError });
