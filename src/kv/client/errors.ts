import { brandErrors } from "../../base/brand-errors.ts";
import { KvStatus } from "../gen/kv.ts";
import type { Touched } from "../protocol/procedure-row.ts";

/**
 * The base class of the errors that `KvClient` throws, other than errors for invalid arguments.
 *
 * `code` is stable, so programs can rely on it. The wording of `message` may change between releases.
 */
export abstract class KvError extends Error {
  abstract readonly code: KvErrorCode;
  /** The status that the server returned. Undefined if the error did not come from a server's response. */
  readonly status: KvStatus | undefined;

  constructor(message: string, status: KvStatus | undefined, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.status = status;
  }
}

export type KvErrorCode =
  | KvRefusedErrorCode
  | KvCancelledErrorCode
  /** The snapshot that the servers sent is damaged. */
  | "SNAPSHOT_DAMAGED"
  /** The codec of a namespace rejected a stored value. */
  | "UNDECODABLE"
  /** The user does not have permission for this call. */
  | "DENIED"
  /** A key or value is outside the limits of `idl/kv.x`; nothing was sent. */
  | "OUT_OF_LIMITS";

/** The condition of a write does not hold. Nothing was changed. */
export class KvConflictError extends KvError {
  override readonly name: string = "KvConflictError";
  override readonly code = "CONFLICT";
  /** The revision that last changed the key, or 0 if the key does not exist. */
  readonly modRevision: number;

  constructor(modRevision: number) {
    const found = modRevision === 0 ? "there is no such key" : `the key has revision ${modRevision}`;
    super(`the condition of the write does not hold: ${found}`, KvStatus.KV_CONFLICT);
    this.modRevision = modRevision;
  }
}

/** A condition failed in every branch of a transaction. Nothing was changed. */
export class KvConditionsError extends KvError {
  override readonly name: string = "KvConditionsError";
  override readonly code = "CONFLICT";
  /** For each branch, the zero-based index of the first condition that failed. */
  readonly failed: readonly number[];

  constructor(failed: readonly number[]) {
    super("the conditions of the transaction do not hold", KvStatus.KV_CONFLICT);
    this.failed = failed;
  }
}

/** The reason why a call failed on one server. */
export interface ServerFailure {
  /** The server's address, as `host:port`. */
  readonly server: string;
  /** A one-line description of the failure. */
  readonly reason: string;
}

/** No server could complete the call before the timeout. Nothing was changed, so it is safe to retry. */
export class KvUnavailableError extends KvError {
  override readonly name: string = "KvUnavailableError";
  override readonly code = "UNAVAILABLE";
  /** The last failure of each server that was tried. */
  readonly failures: readonly ServerFailure[];

  constructor(message: string, failures: readonly ServerFailure[], status?: KvStatus, cause?: unknown) {
    super(message, status, cause);
    this.failures = failures;
  }
}

/**
 * A write may or may not have been applied: it was sent, but no server confirmed its outcome before the
 * timeout. Read the key to find out.
 */
export class KvUncertainError extends KvError {
  override readonly name: string = "KvUncertainError";
  override readonly code = "UNCERTAIN";
  /** The last failure of each server that was tried. */
  readonly failures: readonly ServerFailure[];

  constructor(message: string, failures: readonly ServerFailure[], status?: KvStatus, cause?: unknown) {
    super(message, status, cause);
    this.failures = failures;
  }
}

type StatusName = keyof typeof KvStatus;
type WithoutPrefix<Name> = Name extends `KV_${infer Rest}` ? Rest : never;

/** The name of the status without `KV_`, for example `TOO_LARGE`. */
export type KvRefusedErrorCode = WithoutPrefix<Exclude<StatusName, "KV_OK">>;

/** A server rejected the call, and a retry would not help. Nothing was changed. */
export class KvRefusedError extends KvError {
  override readonly name: string = "KvRefusedError";
  override readonly code: KvRefusedErrorCode;

  /** @param reason  the server's message */
  constructor(server: string, status: Exclude<KvStatus, typeof KvStatus.KV_OK>, reason: string) {
    super(`${server} refused: ${reason}`, status);
    const names = Object.keys(KvStatus) as StatusName[];
    this.code = names.find((name) => KvStatus[name] === status)!.slice("KV_".length) as KvRefusedErrorCode;
  }
}

export type KvCancelledErrorCode =
  /** The caller's `AbortSignal` was aborted; `cause` is its reason. */
  | "ABORTED"
  /** `close()` was called on the client. */
  | "CLOSED";

/** The call was cancelled by its `signal` or by `close()`. */
export class KvCancelledError extends KvError {
  override readonly name: string = "KvCancelledError";
  override readonly code: KvCancelledErrorCode;
  /** True if the call is a write that may or may not have been applied. */
  readonly uncertain: boolean;

  constructor(code: KvCancelledErrorCode, uncertain: boolean, cause?: unknown) {
    const why = code === "ABORTED" ? "cancelled by the caller" : "the client is closed";
    super(uncertain ? `${why}; the write may or may not have been applied` : why, undefined, cause);
    this.code = code;
    this.uncertain = uncertain;
  }
}

/** The user in the client certificate does not have permission for this call. Nothing was changed. */
export class KvDeniedError extends KvError {
  override readonly name: string = "KvDeniedError";
  override readonly code = "DENIED";
  /** @internal The permissions that the denied call needs, if they are known. */
  needed: Touched | undefined;

  /** @param missing  a description of the required permission */
  constructor(missing: string, cause: unknown) {
    super(`denied: ${missing}`, undefined, cause);
  }
}

/**
 * A key or value is longer or shorter than `idl/kv.x` allows. Nothing was sent.
 * A cache that outgrows `maxBytes` also fails with this error.
 */
export class KvLimitError extends KvError {
  override readonly name: string = "KvLimitError";
  override readonly code = "OUT_OF_LIMITS";

  constructor(message: string) {
    super(message, undefined);
  }
}

/** The snapshot that the servers sent is damaged. Discard the part that was already read. */
export class KvSnapshotError extends KvError {
  override readonly name: string = "KvSnapshotError";
  override readonly code = "SNAPSHOT_DAMAGED";

  constructor(problem: string) {
    super(`the snapshot that the servers sent is damaged: ${problem}`, undefined);
  }
}

/** The lock did not become free within `waitMs`, or a key to register has another owner. */
export class KvTakenError extends KvError {
  override readonly name: string = "KvTakenError";
  override readonly code = "CONFLICT";

  constructor(message: string) {
    super(message, KvStatus.KV_CONFLICT);
  }
}

/**
 * This client has lost a lock or a lease. The lease may have expired, and another client may hold the lock.
 */
export class KvLostError extends KvError {
  override readonly name: string = "KvLostError";
  override readonly code = "GONE";

  constructor(message: string) {
    super(message, undefined);
  }
}

/** The codec of a namespace rejected a stored value, or live settings are invalid. `cause` is the reason. */
export class KvDecodeError extends KvError {
  override readonly name: string = "KvDecodeError";
  override readonly code = "UNDECODABLE";

  constructor(key: Buffer, cause: unknown, subject: string = `the value of ${key}`) {
    super(
      `${subject} cannot be decoded: ${cause instanceof Error ? cause.message : cause}`,
      undefined,
      cause,
    );
  }
}

brandErrors({
  KvError,
  KvConflictError,
  KvConditionsError,
  KvUnavailableError,
  KvUncertainError,
  KvRefusedError,
  KvCancelledError,
  KvDeniedError,
  KvLimitError,
  KvSnapshotError,
  KvTakenError,
  KvLostError,
  KvDecodeError,
});
