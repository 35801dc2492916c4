import {
  RpcAcceptedError,
  RpcCancelledError,
  RpcError,
  RpcProtocolError,
  RpcTimeoutError,
  RpcTransportError,
} from "../../../oncrpc/errors.ts";
import { KvStatus } from "../../gen/kv.ts";
import { CertificateError, SuspectedCertificateError } from "../../platform/certs/errors.ts";
import {
  FAIR_TRY_MS,
  failureReason,
  isDenial,
  isRevokedError,
  timeoutReason,
} from "../../platform/liveness/failure-reason.ts";
import { ETCD_DENIED } from "../../protocol/frozen-texts.ts";
import {
  KvError,
  type KvErrorCode,
  KvUnavailableError,
  KvUncertainError,
  type ServerFailure,
} from "../errors.ts";

/** Whether a call failed because the servers do not know the procedure. */
export function areTooOld(error: unknown): boolean {
  return error instanceof KvUnavailableError && isUnknownProcedure(error.cause);
}

export function isUnknownProcedure(error: unknown): boolean {
  return error instanceof RpcAcceptedError && error.code === "PROC_UNAVAIL";
}

/** The errors of calls that a retry cannot help, because every server would fail in the same way again. */
export const HOPELESS: WeakSet<Error> = new WeakSet();

export function isHopeless(error: Error): boolean {
  return HOPELESS.has(error);
}

export function isOutage(error: unknown): error is KvUnavailableError | KvUncertainError {
  return error instanceof KvUnavailableError || error instanceof KvUncertainError;
}

/** Whether a call was denied, or failed in another way that lasts until an operator acts, as with a bad certificate. */
export function isRejection(error: unknown): boolean {
  return hasCode(error, "DENIED") || (isOutage(error) && isHopeless(error));
}

/** Whether a call failed because the client's or the server's certificate is missing or not accepted. */
export function isCertificateProblem({ cause }: Error): boolean {
  if (isDenial(cause)) return true;
  return cause instanceof RpcTransportError && cause.cause instanceof CertificateError;
}

/** Why one try of a call, at one server, failed. */
export interface TryFailure {
  /** One line for people, without the name of the server. */
  readonly reason: string;
  /** The server may nevertheless have carried out the call, or may do so yet. */
  readonly mayBeApplied: boolean;
  /** A retry on this server would fail in the same way, for example because it does not serve the KV program. */
  readonly isLasting: boolean;
  /** The attempt timed out before the server could have responded, so an earlier failure is more informative. */
  readonly isPremature: boolean;
  readonly status: KvStatus | undefined;
  readonly error: RpcError | undefined;
}

export const LOOKUP_PENDING = "the DNS lookup of the host name has not finished";

export const OTHER_CLUSTER =
  "the server's cluster id has changed, for example after a restore from a backup; create a new client to use that cluster";

/** The server at this address belongs to another cluster than the one that this client has used. */
export class OtherClusterError extends Error {
  /** That server may have carried out the call. */
  readonly mayBeApplied: boolean;

  constructor(mayBeApplied: boolean) {
    super(OTHER_CLUSTER);
    this.mayBeApplied = mayBeApplied;
  }
}

/** Classifies the error of an attempt. Rethrows errors that come from neither the server nor the network. */
export function failureOfError(error: unknown): TryFailure {
  if (error instanceof OtherClusterError)
    return {
      reason: error.message,
      mayBeApplied: error.mayBeApplied,
      isLasting: true,
      isPremature: false,
      status: undefined,
      error: undefined,
    };
  if (!(error instanceof RpcError)) throw error;
  return {
    reason: failureReason(error),
    mayBeApplied: mayBeApplied(error),
    isLasting: isLasting(error),
    isPremature: error instanceof RpcTimeoutError && !error.sent,
    status: undefined,
    error,
  };
}

/**
 * Completes the failure of a try that timed out after `tryMs`, including any extensions.
 * @param giveUpMs  how long a server needs to give up and say why, if one has done so before
 */
export function failureOfTimeout(failure: TryFailure, tryMs: number, giveUpMs: number): TryFailure {
  const isPremature = failure.isPremature || tryMs < Math.max(FAIR_TRY_MS, giveUpMs);
  return { ...failure, reason: timeoutReason(tryMs), isPremature };
}

function mayBeApplied(error: RpcError): boolean {
  if (error instanceof RpcAcceptedError) return error.code === "SYSTEM_ERR";
  if (error instanceof RpcProtocolError) return true;
  return "sent" in error && error.sent === true;
}

function isLasting(error: RpcError): boolean {
  if (error.cause instanceof SuspectedCertificateError) return false;
  if (error instanceof RpcTransportError)
    return error.cause instanceof RpcProtocolError || error.cause instanceof CertificateError;
  if (error instanceof RpcTimeoutError || error instanceof RpcCancelledError) return false;
  return error.code !== "SYSTEM_ERR";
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
    // These rejections end the call, unless an earlier attempt on another server may have applied the write.
    case KvStatus.KV_TOO_LARGE:
    case KvStatus.KV_NO_SPACE:
      return !isUncertain;
    default:
      return true;
  }
}

/** Whether a server has turned a call away without attempting it. */
export function isTurnedAway(status: KvStatus): boolean {
  return status === KvStatus.KV_UNAVAILABLE || status === KvStatus.KV_BUSY;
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

/** Formats failures as one line, in which servers with the same reason are listed together. */
export function failuresText(failures: readonly ServerFailure[]): string {
  const serversOf = new Map<string, string[]>();
  for (const { server, reason } of failures)
    serversOf.set(reason, [...(serversOf.get(reason) ?? []), server]);
  return [...serversOf].map(([reason, servers]) => `${servers.join(", ")}: ${reason}`).join("; ");
}

export function wasRevoked({ error }: TryFailure): boolean {
  return isRevokedError(error);
}

export function wasDenied({ error }: TryFailure): boolean {
  return isDenial(error);
}

/** The rejections of writes that followed an attempt with an unknown outcome. */
export const AFTER_UNCERTAIN_ATTEMPT: WeakSet<Error> = new WeakSet();

export function hasCode(error: unknown, ...codes: readonly KvErrorCode[]): boolean {
  return error instanceof KvError && codes.includes(error.code);
}

/** Whether a call failed because the etcd user of a gateway lacks a permission. */
export function isDeniedByEtcd(error: unknown): boolean {
  return error instanceof KvError && error.code === "INVALID" && error.message.includes(ETCD_DENIED);
}

/** Whether a call failed because its caller, or the etcd user of a gateway, lacks a permission. */
export function isForbidden(error: unknown): boolean {
  return hasCode(error, "DENIED") || isDeniedByEtcd(error);
}
