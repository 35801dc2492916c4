import { describeSystemError } from "../../../base/system-error.ts";
import {
  RpcDeniedError,
  type RpcError,
  RpcProtocolError,
  RpcTimeoutError,
  RpcTransportError,
} from "../../../oncrpc/errors.ts";
import { AuthStat } from "../../../oncrpc/gen/rpc.ts";
import { CertificateError } from "../certs/errors.ts";
import { ServerHangsError } from "./watched-link.ts";

/** A server is not blamed for the timeout of an attempt that is shorter than this. */
export const FAIR_TRY_MS = 10;

export const REVOKED = "the certificate was revoked; ask an administrator for a new one";

/** Whether a server denied a call because of the caller's identity. */
export function isDenial(error: unknown): boolean {
  return error instanceof RpcDeniedError && error.authStat === AuthStat.AUTH_TOOWEAK;
}

export function isRevokedError(error: unknown): boolean {
  return error instanceof RpcDeniedError && error.authStat === AuthStat.AUTH_BADCRED;
}

export function timeoutReason(tryMs: number): string {
  return tryMs < FAIR_TRY_MS
    ? "the call ran out of time before the server could reply"
    : `no reply within ${Math.round(tryMs)} ms`;
}

/** Explains in one line, for users, why a call to a server failed. The text does not name the server. */
export function failureReason(error: RpcError): string {
  if (error instanceof RpcTimeoutError) return timeoutReason(error.timeoutMs);
  if (error.cause instanceof ServerHangsError) return error.cause.message;
  if (error instanceof RpcTransportError && error.cause instanceof RpcProtocolError) {
    return `the service at this address does not speak ONC RPC (${error.cause.message})`;
  }
  if (error instanceof RpcTransportError && error.cause instanceof CertificateError)
    return error.cause.message;
  if (isRevokedError(error)) return REVOKED;
  if (isDenial(error))
    return "the server requires TLS and a client certificate (--certs), or this address is a relay whose user lacks a permission";
  switch (error.code) {
    case "CONNECT_FAILED":
      return describeSystemError(error.cause);
    case "CONNECT_TIMEOUT":
      return "cannot connect: no answer";
    case "CONNECTION_LOST":
      return `connection lost: ${describeSystemError(error.cause)}`;
    case "SEND_BUFFER_FULL":
      return "the server is not reading the requests that were already sent";
    case "SYSTEM_ERR":
      return "internal server error; see the server's log";
    case "PROG_UNAVAIL":
      return "the RPC server at this address does not serve the KV program";
    case "GARBAGE_ARGS":
      return "the server could not decode this call; it may be too old";
    case "PROC_UNAVAIL":
      return "the server is too old for this call: upgrade it";
    case "PROG_MISMATCH":
      return "the server does not support this version of the KV program";
    default:
      return error.message;
  }
}
