import { brandErrors } from "../base/brand-errors.ts";
import { AcceptStat, type AuthStat, RejectStat } from "./gen/rpc.ts";

/**
 * The base class of all RPC errors. A call can also fail with `XdrError` if its arguments cannot be encoded.
 *
 * `code` is stable, so programs can switch on it. `message` is meant for people and may change.
 */
export abstract class RpcError extends Error {
  abstract readonly code: RpcErrorCode;

  constructor(message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
  }
}

export type RpcErrorCode =
  | RpcTransportErrorCode
  | "CALL_TIMEOUT"
  | RpcCancelledErrorCode
  | RpcProtocolErrorCode
  | RpcDeniedErrorCode
  | RpcAcceptedErrorCode
  | "BAD_TLS_OPTIONS"
  | RpcBindingErrorCode
  | "BAD_ADDRESS";

export type RpcTransportErrorCode =
  /** The connection failed: the server is not running, or cannot be reached. */
  | "CONNECT_FAILED"
  /** Connecting timed out. */
  | "CONNECT_TIMEOUT"
  /** TLS is required, but the server does not offer it. Only the probe was sent. */
  | "TLS_UNAVAILABLE"
  /**
   * The TLS handshake failed, or one side does not accept the other's certificate. Nothing was sent in
   * plaintext instead.
   */
  | "TLS_FAILED"
  /** The connection ended before the reply came. */
  | "CONNECTION_LOST"
  /**
   * The one-way calls before this call may not all have been executed: the connection was lost, or the server rejected
   * one of them. `cause` is the reason.
   */
  | "BATCH_FAILED"
  /** The send buffer is full of earlier calls: the server is not reading, or is not connected yet. */
  | "SEND_BUFFER_FULL"
  /** A server could not listen on its address. */
  | "LISTEN_FAILED";

/** The connection could not be opened or was lost, or a batch failed. `cause` is the underlying error, if any. */
export class RpcTransportError extends RpcError {
  override readonly name: string = "RpcTransportError";
  override readonly code: RpcTransportErrorCode;
  /** If false, the server did not receive the call. If true, the server may or may not have executed it. */
  readonly sent: boolean;

  constructor(code: RpcTransportErrorCode, message: string, sent: boolean, cause?: unknown) {
    super(message, cause);
    this.code = code;
    this.sent = sent;
  }
}

/** No reply came within `timeoutMs`. */
export class RpcTimeoutError extends RpcError {
  override readonly name: string = "RpcTimeoutError";
  override readonly code = "CALL_TIMEOUT";
  readonly timeoutMs: number;
  /** If false, the server did not receive the call. If true, the server may or may not have executed it. */
  readonly sent: boolean;

  constructor(message: string, timeoutMs: number, sent: boolean) {
    super(message);
    this.timeoutMs = timeoutMs;
    this.sent = sent;
  }
}

export type RpcCancelledErrorCode =
  /** The caller's `AbortSignal` was aborted; `cause` is its reason. */
  | "CALL_ABORTED"
  /** `close()` was called on the client. */
  | "CLIENT_CLOSED";

/** The caller cancelled the call. */
export class RpcCancelledError extends RpcError {
  override readonly name: string = "RpcCancelledError";
  override readonly code: RpcCancelledErrorCode;
  /** If false, the server did not receive the call. If true, the server may or may not have executed it. */
  readonly sent: boolean;

  constructor(code: RpcCancelledErrorCode, message: string, sent: boolean, cause?: unknown) {
    super(message, cause);
    this.code = code;
    this.sent = sent;
  }
}

export type RpcProtocolErrorCode =
  /** A record or datagram exceeds the size limit of its sender or receiver. */
  | "RECORD_TOO_LARGE"
  /** A record has more fragments than the limit allows. */
  | "TOO_MANY_FRAGMENTS"
  /** A fragment is empty but is not the last of its record. */
  | "EMPTY_FRAGMENT"
  /** The memory for partly received records is exhausted. */
  | "NO_BUFFER_SPACE"
  /** A record is not an RPC message of the expected kind. */
  | "BAD_MESSAGE"
  /** The header or the result of a reply could not be decoded. `cause` is the `XdrError`. */
  | "BAD_REPLY";

/** The peer violates RFC 5531 or the `.x` file. */
export class RpcProtocolError extends RpcError {
  override readonly name: string = "RpcProtocolError";
  override readonly code: RpcProtocolErrorCode;

  constructor(code: RpcProtocolErrorCode, message: string, cause?: unknown) {
    super(message, cause);
    this.code = code;
  }
}

/** The versions that a server supports: of a program, or of the RPC protocol itself. */
export interface VersionRange {
  readonly low: number;
  readonly high: number;
}

export type RpcDeniedErrorCode = "RPC_MISMATCH" | "AUTH_ERROR";

/** The server rejected the call's credential or RPC version (MSG_DENIED, RFC 5531 §9). */
export class RpcDeniedError extends RpcError {
  override readonly name: string = "RpcDeniedError";
  override readonly code: RpcDeniedErrorCode;
  readonly rejectStat: RejectStat;
  /** The reason why the credential was rejected. It is set only for `AUTH_ERROR`. */
  readonly authStat: AuthStat | undefined;
  /** The RPC versions that the server supports. It is set only for `RPC_MISMATCH`. */
  readonly mismatchInfo: VersionRange | undefined;

  constructor(message: string, refusal: { authStat: AuthStat } | { mismatchInfo: VersionRange }) {
    super(message);
    const isAuth = "authStat" in refusal;
    this.code = isAuth ? "AUTH_ERROR" : "RPC_MISMATCH";
    this.rejectStat = isAuth ? RejectStat.AUTH_ERROR : RejectStat.RPC_MISMATCH;
    this.authStat = isAuth ? refusal.authStat : undefined;
    this.mismatchInfo = isAuth ? undefined : refusal.mismatchInfo;
  }
}

/** An `accept_stat` that is not SUCCESS. */
export type FailedAcceptStat = Exclude<AcceptStat, typeof AcceptStat.SUCCESS>;

/** The name of the reply's `accept_stat`. */
export type RpcAcceptedErrorCode = Exclude<keyof typeof AcceptStat, "SUCCESS">;

const ACCEPT_CODES: Readonly<Record<FailedAcceptStat, RpcAcceptedErrorCode>> = {
  [AcceptStat.PROG_UNAVAIL]: "PROG_UNAVAIL",
  [AcceptStat.PROG_MISMATCH]: "PROG_MISMATCH",
  [AcceptStat.PROC_UNAVAIL]: "PROC_UNAVAIL",
  [AcceptStat.GARBAGE_ARGS]: "GARBAGE_ARGS",
  [AcceptStat.SYSTEM_ERR]: "SYSTEM_ERR",
};

/** The server accepted the credential but could not execute the call (MSG_ACCEPTED, RFC 5531 §9). */
export class RpcAcceptedError extends RpcError {
  override readonly name: string = "RpcAcceptedError";
  override readonly code: RpcAcceptedErrorCode;
  readonly acceptStat: FailedAcceptStat;
  /** The program versions that the server supports. It is set only for `PROG_MISMATCH`. */
  readonly mismatchInfo: VersionRange | undefined;

  constructor(message: string, acceptStat: FailedAcceptStat, mismatchInfo?: VersionRange) {
    super(message);
    this.code = ACCEPT_CODES[acceptStat];
    this.acceptStat = acceptStat;
    this.mismatchInfo = mismatchInfo;
  }
}

/** A string is not a valid server address. */
export class RpcAddressError extends RpcError {
  override readonly name: string = "RpcAddressError";
  override readonly code = "BAD_ADDRESS";
}

/** A TLS certificate, key or authority is invalid, or they do not match. */
export class RpcTlsOptionsError extends RpcError {
  override readonly name: string = "RpcTlsOptionsError";
  override readonly code = "BAD_TLS_OPTIONS";
}

export type RpcBindingErrorCode =
  /** The program is not registered with rpcbind for the requested transport. */
  | "NOT_REGISTERED"
  /** rpcbind refused to register or unregister a program. */
  | "REGISTRATION_REFUSED";

/** Looking up or registering a program failed. */
export class RpcBindingError extends RpcError {
  override readonly name: string = "RpcBindingError";
  override readonly code: RpcBindingErrorCode;

  constructor(code: RpcBindingErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

brandErrors({
  RpcError,
  RpcTransportError,
  RpcTimeoutError,
  RpcCancelledError,
  RpcProtocolError,
  RpcDeniedError,
  RpcAcceptedError,
  RpcAddressError,
  RpcTlsOptionsError,
  RpcBindingError,
});
