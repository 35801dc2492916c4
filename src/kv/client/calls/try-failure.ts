import { describeSystemError } from "../../../base/system-error.ts";
import {
  RpcAcceptedError,
  RpcCancelledError,
  RpcDeniedError,
  RpcError,
  RpcProtocolError,
  RpcTimeoutError,
  RpcTransportError,
} from "../../../oncrpc/errors.ts";
import { AuthStat } from "../../../oncrpc/gen/rpc.ts";
import { KvStatus } from "../../gen/kv.ts";
import { CertificateError } from "../../platform/certs/errors.ts";
import { ServerHangsError } from "../../platform/liveness/watched-link.ts";
import { KvUnavailableError, type ServerFailure } from "../errors.ts";

/** Whether a call failed because the servers do not know the procedure. */
export function areTooOld(error: unknown): boolean {
  if (!(error instanceof KvUnavailableError)) return false;
  return error.cause instanceof RpcAcceptedError && error.cause.code === "PROC_UNAVAIL";
}

/** Errors of calls that each server would fail in the same way again. */
export const HOPELESS: WeakSet<Error> = new WeakSet();

export function isHopeless(error: Error): boolean {
  return HOPELESS.has(error);
}

/** Whether a server denied a call because of the caller's identity. */
export function isDenial(error: unknown): boolean {
  return error instanceof RpcDeniedError && error.authStat === AuthStat.AUTH_TOOWEAK;
}

export const REVOKED = "the certificate was revoked; ask an administrator for a new one";

export function isOfRevoked(error: unknown): boolean {
  return error instanceof RpcDeniedError && error.authStat === AuthStat.AUTH_BADCRED;
}

/** Whether a call failed since one side wants, or does not accept, the other's certificate. */
export function isOfCertificates({ cause }: Error): boolean {
  if (isDenial(cause)) return true;
  return cause instanceof RpcTransportError && cause.cause instanceof CertificateError;
}

/** Why one try of a call, at one server, failed. */
export interface TryFailure {
  /** One line for people, without the name of the server. */
  readonly reason: string;
  /** The server may nevertheless have carried out the call, or may do so yet. */
  readonly mayBeApplied: boolean;
  /** Every try would fail in the same way: this is no server of the KV program. */
  readonly isLasting: boolean;
  /** The time was over before the server could have answered. The failure of an earlier try says more. */
  readonly isPremature: boolean;
  readonly status: KvStatus | undefined;
  readonly error: RpcError | undefined;
}

export const LOOKUP_PENDING = "the DNS lookup of the host name has not finished";

export const OTHER_CLUSTER =
  "the server's cluster id has changed, for example after a restore from a backup; create a new client to use that cluster";

/** The server at this address belongs to another cluster than the one that this client has used. */
export class OtherClusterError extends Error {
  constructor() {
    super(OTHER_CLUSTER);
  }
}

/** What it means that a call ended with `error`. Throws again what no server is to blame for. */
export function failureOfError(error: unknown): TryFailure {
  if (error instanceof OtherClusterError)
    return {
      reason: error.message,
      mayBeApplied: false,
      isLasting: true,
      isPremature: false,
      status: undefined,
      error: undefined,
    };
  if (!(error instanceof RpcError)) throw error;
  return {
    reason: reasonOf(error),
    mayBeApplied: mayBeApplied(error),
    isLasting: isLasting(error),
    isPremature: error instanceof RpcTimeoutError && !error.sent,
    status: undefined,
    error,
  };
}

/** A server is not blamed for the timeout of a try that is shorter than this. */
const FAIR_TRY_MS = 10;

/**
 * Completes the failure of a try that timed out after `tryMs`, including any extensions.
 * @param noMajorityMs  how long a server needs to say that there is no majority, if one has said so before
 */
export function failureOfTimeout(failure: TryFailure, tryMs: number, noMajorityMs: number): TryFailure {
  const isPremature = failure.isPremature || tryMs < Math.max(FAIR_TRY_MS, noMajorityMs);
  return { ...failure, reason: timeoutReason(tryMs), isPremature };
}

function timeoutReason(tryMs: number): string {
  return tryMs < FAIR_TRY_MS
    ? "the call ran out of time before the server could reply"
    : `no reply within ${Math.round(tryMs)} ms`;
}

function mayBeApplied(error: RpcError): boolean {
  if (error instanceof RpcAcceptedError) return error.code === "SYSTEM_ERR";
  if (error instanceof RpcProtocolError) return true;
  return "sent" in error && error.sent === true;
}

function isLasting(error: RpcError): boolean {
  if (error instanceof RpcTransportError)
    return error.cause instanceof RpcProtocolError || error.cause instanceof CertificateError;
  if (error instanceof RpcTimeoutError || error instanceof RpcCancelledError) return false;
  return error.code !== "SYSTEM_ERR";
}

function reasonOf(error: RpcError): string {
  if (error instanceof RpcTimeoutError) return timeoutReason(error.timeoutMs);
  if (error.cause instanceof ServerHangsError) return error.cause.message;
  if (error instanceof RpcTransportError && error.cause instanceof RpcProtocolError) {
    return `the service at this address does not speak ONC RPC (${error.cause.message})`;
  }
  if (error instanceof RpcTransportError && error.cause instanceof CertificateError)
    return error.cause.message;
  if (isOfRevoked(error)) return REVOKED;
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

/**
 * Whether a response ends the call.
 * @param isUncertain  an earlier try may have been applied
 */
export function isFinal(status: KvStatus, isUncertain: boolean, failsWhenBusy: boolean): boolean {
  switch (status) {
    case KvStatus.KV_UNAVAILABLE:
    case KvStatus.KV_UNCERTAIN:
      return false;
    case KvStatus.KV_BUSY:
      return failsWhenBusy && !isUncertain;
    // If one server refuses a write, another one may nevertheless have applied it before.
    case KvStatus.KV_TOO_LARGE:
    case KvStatus.KV_NO_SPACE:
      return !isUncertain;
    default:
      return true;
  }
}

export function failureOfAnswer(result: {
  readonly status: KvStatus;
  readonly message?: string;
}): TryFailure {
  const { status, message = "" } = result;
  const mayBeApplied = status === KvStatus.KV_UNCERTAIN;
  return { reason: message, mayBeApplied, isLasting: false, isPremature: false, status, error: undefined };
}

/** Whether a server accepted the call but could not complete it. */
export function isServerFailure({ status, error, isPremature }: TryFailure): boolean {
  if (error instanceof RpcTimeoutError) return !isPremature;
  return status === KvStatus.KV_UNAVAILABLE || status === KvStatus.KV_UNCERTAIN;
}

/** Each reason once, after the servers that gave it. */
export function failuresText(failures: readonly ServerFailure[]): string {
  const serversOf = new Map<string, string[]>();
  for (const { server, reason } of failures)
    serversOf.set(reason, [...(serversOf.get(reason) ?? []), server]);
  return [...serversOf].map(([reason, servers]) => `${servers.join(", ")}: ${reason}`).join("; ");
}

export function isOfRevocation({ error }: TryFailure): boolean {
  return isOfRevoked(error);
}

export function isOfRights({ error }: TryFailure): boolean {
  return isDenial(error);
}
