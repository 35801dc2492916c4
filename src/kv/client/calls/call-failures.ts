import { KvStatus } from "../../gen/kv.ts";
import { CertificateError } from "../../platform/certs/errors.ts";
import { isDenial, isRevokedError, REVOKED } from "../../platform/liveness/failure-reason.ts";
import {
  KvCancelledError,
  KvDeniedError,
  KvRefusedError,
  KvUnavailableError,
  KvUncertainError,
  type ServerFailure,
} from "../errors.ts";
import type { Endpoint } from "./endpoint.ts";
import type { MissingRight } from "./missing-right.ts";
import {
  failuresText,
  HOPELESS,
  OTHER_CLUSTER,
  type TryFailure,
  wasDenied,
  wasRevoked,
} from "./try-failure.ts";

/** Whether a write that failed with this error may nevertheless be applied. */
export function mayBeApplied(error: unknown): boolean {
  return error instanceof KvUncertainError || (error instanceof KvCancelledError && error.uncertain);
}

/** The latest failure of one call on each server, and the error that they amount to. */
export class CallFailures {
  /** The permission that the call lacks, if a server has denied it. */
  missing: MissingRight | undefined;
  private readonly failures = new Map<Endpoint, TryFailure>();
  private readonly serverCount: number;

  constructor(serverCount: number) {
    this.serverCount = serverCount;
  }

  add(endpoint: Endpoint, failure: TryFailure): void {
    if (!failure.isPremature || !this.failures.has(endpoint)) this.failures.set(endpoint, failure);
  }

  /** Describes the most informative failure on each server. */
  get text(): string {
    return failuresText(this.byServer());
  }

  toError(
    mayBeApplied: boolean,
    elapsedMs: number,
  ): KvUnavailableError | KvUncertainError | KvDeniedError | KvRefusedError {
    const failures = this.byServer();
    const all = [...this.failures.values()];
    const status = all.find((failure) => failure.status !== undefined)?.status;
    // Choose the most informative error as the cause. Prefer a denial, and then an error that every retry would repeat.
    const withError = all.filter((failure) => failure.error !== undefined);
    const cause = (
      withError.find(wasRevoked) ??
      withError.find((failure) => this.missing !== undefined && wasDenied(failure)) ??
      withError.find((failure) => failure.isLasting) ??
      withError.find(({ error }) => error?.cause instanceof CertificateError) ??
      withError[0]
    )?.error;
    if (this.missing !== undefined && !mayBeApplied && isDenial(cause))
      return Object.assign(new KvDeniedError(this.missing.text, cause), { needed: this.missing.needed });
    if (!mayBeApplied && isRevokedError(cause)) return new KvDeniedError(REVOKED, cause);
    const stranger = failures.find(({ reason }) => reason === OTHER_CLUSTER);
    if (stranger !== undefined && status === undefined && !mayBeApplied)
      return new KvRefusedError(stranger.server, KvStatus.KV_OTHER_CLUSTER, OTHER_CLUSTER);
    const areRefusals = all.length > 0 && all.every(({ isLasting }) => isLasting);
    const why = `${areRefusals ? "every server rejected the request" : `no answer within ${elapsedMs} ms`} (${failuresText(failures)})`;
    if (mayBeApplied) {
      const message = `the write may or may not have been applied: ${why}`;
      return new KvUncertainError(message, failures, status, cause);
    }
    const error = new KvUnavailableError(why, failures, status, cause);
    if (this.isHopeless()) HOPELESS.add(error);
    return error;
  }

  /**
   * Whether retrying is pointless: every server was tried, and either all failed permanently or one denied the caller.
   */
  isHopeless(): boolean {
    if (this.failures.size < this.serverCount) return false;
    const all = [...this.failures.values()];
    if (all.some(wasRevoked)) return true;
    return all.every((failure) => failure.isLasting) || (this.missing !== undefined && all.some(wasDenied));
  }

  private byServer(): ServerFailure[] {
    return [...this.failures].map(([{ address }, { reason }]) => ({ server: address, reason }));
  }
}
