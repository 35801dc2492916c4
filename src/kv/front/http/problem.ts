import { STATUS_CODES } from "node:http";
import { ArgumentError } from "../../client/arguments/argument-error.ts";
import { KvCancelledError, KvConditionsError, KvError, type KvErrorCode } from "../../client/errors.ts";
import { KvStatus } from "../../gen/kv.ts";
import { OTHER_CALL } from "../../protocol/frozen-texts.ts";

/** An HTTP error response (RFC 9457 problem details), with the same `code` as the client library's error. */
export class Problem extends Error {
  override readonly name: string = "Problem";
  readonly code: KvErrorCode;
  readonly status: number;
  readonly fields: object;
  readonly headers: Readonly<Record<string, string>>;

  constructor(
    code: KvErrorCode,
    detail: string,
    more: Partial<Pick<Problem, "status" | "fields" | "headers">> = {},
  ) {
    super(detail);
    this.code = code;
    this.status = more.status ?? STATUSES[code] ?? 400;
    this.fields = more.fields ?? {};
    this.headers = {
      ...(this.status === 503 || this.status === 504 ? { "retry-after": "1" } : {}),
      ...more.headers,
    };
  }

  toJSON(): object {
    const { status, code, message: detail } = this;
    return { title: STATUS_CODES[status], status, code, detail, ...this.fields };
  }
}

const STATUSES: Partial<Record<KvErrorCode, number>> = {
  DENIED: 403,
  NOT_FOUND: 404,
  CONFLICT: 409,
  OTHER_CLUSTER: 409,
  COMPACTED: 410,
  GONE: 410,
  TOO_LARGE: 413,
  BUSY: 503,
  UNAVAILABLE: 503,
  UNCERTAIN: 504,
  NO_SPACE: 507,
};

export const DISCONNECTED: Problem = new Problem(
  "UNAVAILABLE",
  "the client has closed its side of the connection; keep it open while a request waits",
);

export function invalid(detail: string): Problem {
  return new Problem("INVALID", detail);
}

/** Converts an error to a response. Returns undefined if the error is a bug in the server. */
export function problemOf(error: unknown): Problem | undefined {
  if (error instanceof Problem) return error;
  if (error instanceof ArgumentError) return invalid(error.message);
  if (!(error instanceof KvError)) return undefined;
  const { code, message, status } = error;
  if (error instanceof KvCancelledError) {
    if (error.uncertain) return new Problem("UNCERTAIN", "the write may or may not have been applied");
    return error.cause instanceof Problem
      ? error.cause
      : new Problem("UNAVAILABLE", "the server is stopping");
  }
  if (error instanceof KvConditionsError)
    return new Problem(code, message, { fields: { failed: error.failed } });
  if (message.endsWith(OTHER_CALL))
    return new Problem(code, "this Idempotency-Key was used for another request", { status: 422 });
  return new Problem(code === "UNAVAILABLE" && status === KvStatus.KV_BUSY ? "BUSY" : code, message);
}
