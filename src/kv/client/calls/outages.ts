import type { KvCallOptions } from "../arguments/call-options.ts";
import { type KvError, KvUnavailableError, type KvUncertainError } from "../errors.ts";
import { FULL_STORE_PAUSE_MS, OUTAGE_PAUSE_MS, OUTAGE_WARNING_MS, REJECTED_PAUSE_MAX_MS } from "../policy.ts";
import { notify } from "./callbacks.ts";
import type { Job } from "./job.ts";
import type { ServerList } from "./server-list.ts";
import { hasCode, isHopeless, isOutage, isRejection } from "./try-failure.ts";

/** Called once with the error when no server responds, and with undefined when a server responds again. */
export type OnOutage = (error: KvUnavailableError | KvUncertainError | undefined) => void;

export interface RetryOptions extends KvCallOptions {
  /** Retries an outage even if the client has never reached a server. */
  readonly beforeFirstContact?: true;
  /** The job that makes the request. It retries more errors than a watch or a wait for a lock does. */
  readonly job?: Job | undefined;
}

/** Keeps operations without a deadline, such as watches, retrying while no server responds. */
export class Outages {
  private readonly servers: ServerList;
  private readonly tell: OnOutage | undefined;
  private hasWarned = false;
  private isOn = false;
  private recoveries = 0;
  /** How many requests of jobs are being rejected. The outage lasts until all succeed, even if other calls work. */
  private rejectedRequests = 0;

  constructor(servers: ServerList, tell?: OnOutage) {
    this.servers = servers;
    this.tell = tell;
  }

  /**
   * Repeats `call` until a server responds. It gives up if the caller has set a timeout, if `isLate` returns true, if
   * no retry can succeed, or if the client has never reached a server, because the addresses may be wrong.
   * `RetryOptions` lift these limits. `call` may report each failed attempt to its argument, so that the warning does
   * not have to wait for the call's timeout.
   */
  async outlast<Result>(
    options: RetryOptions,
    call: (onFailure: (reason: string) => void) => Promise<Result>,
    isLate: () => boolean = () => false,
  ): Promise<Result> {
    const { signal, job } = options;
    let cutOff: { readonly sinceMs: number; readonly recoveries: number } | undefined;
    const warnIfProlonged = (reason: string, isDenied: boolean): void => {
      const nowMs = this.servers.world.nowMs();
      if (cutOff?.recoveries !== this.recoveries) cutOff = { sinceMs: nowMs, recoveries: this.recoveries };
      if (nowMs - cutOff.sinceMs >= OUTAGE_WARNING_MS) this.warn(reason, isDenied);
    };
    // One attempt cannot tell a missing permission from a missing certificate, so a rejection waits for the call's error.
    const onFailure = (reason: string): void => {
      if (this.rejectedRequests === 0) warnIfProlonged(reason, false);
    };
    let rejections = 0;
    let denial: KvError | undefined;
    let result: Result;
    try {
      for (let failures = 0; ; failures++) {
        const { recoveries } = this;
        try {
          result = await call(onFailure);
          break;
        } catch (error) {
          if (!this.retries(options, error) || isLate()) throw error;
          if (!isOutage(error)) denial = error;
          if (isRejection(error) || !isOutage(error)) {
            if (++rejections === 1) this.rejectedRequests += 1;
            this.servers.replaceDeniedConnections();
            // The certificate's files may have been renewed already, so a new connection gets a try before any report.
            if (failures === 0) continue;
          }
          if (job !== undefined && denial !== undefined) job.denial = denial;
          // Record an outage only if no outage has ended since this call began. Otherwise, this failure is outdated.
          if (recoveries === this.recoveries) this.note(asOutage(error));
          warnIfProlonged(error.message, hasCode(error, "DENIED"));
          await this.pause(Math.min(OUTAGE_PAUSE_MS * 2 ** rejections, REJECTED_PAUSE_MAX_MS), signal);
        }
      }
    } finally {
      if (rejections > 0) this.rejectedRequests -= 1;
    }
    if (job !== undefined) job.denial = undefined;
    if (this.rejectedRequests === 0) {
      this.hasWarned = false;
      this.note(undefined);
    }
    return result;
  }

  /** Like `outlast`, but also waits for space. Servers whose disks are full refuse even renewals. */
  async outlastFullStore<Result>(options: RetryOptions, call: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await this.outlast(options, call);
      } catch (error) {
        if (!hasCode(error, "NO_SPACE", "BUSY") || options.timeoutMs !== undefined) throw error;
        await this.pause(FULL_STORE_PAUSE_MS, options.signal);
      }
    }
  }

  /** Waits for `ms`, or until the signal is aborted or the client is closed. */
  pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
    return this.servers.pauses.wait(ms, signal);
  }

  private retries({ timeoutMs, beforeFirstContact, job }: RetryOptions, error: unknown): error is KvError {
    if (job?.retries(error)) return true;
    if (!isOutage(error) || isHopeless(error) || timeoutMs !== undefined) return false;
    return this.servers.shared.hasReachedServer || beforeFirstContact === true;
  }

  private warn(reason: string, isDenied: boolean): void {
    if (this.tell !== undefined || this.hasWarned) return;
    this.hasWarned = true;
    const problem = isDenied ? "the client has lacked a permission" : "no Sundial server has been available";
    const message = `${problem} for ${OUTAGE_WARNING_MS / 1_000} s (${reason})`;
    const suspects =
      this.rejectedRequests > 0
        ? "the client's certificate and permissions"
        : "the servers and their addresses";
    this.servers.world.warn?.(`${message}; the client keeps retrying. Check ${suspects}`, "SUNDIAL_OUTAGE");
  }

  private note(error: Parameters<OnOutage>[0]): void {
    if (this.isOn === (error !== undefined)) return;
    this.isOn = !this.isOn;
    if (!this.isOn) this.recoveries += 1;
    notify(this.servers.world, "onOutage", () => this.tell?.(error));
  }
}

/** Wraps a denial or a refusal, so that the callback receives only the errors that its type declares. */
function asOutage(error: KvError): KvUnavailableError | KvUncertainError {
  return isOutage(error) ? error : new KvUnavailableError(error.message, [], error.status, error);
}
