import type { KvCallOptions } from "../arguments/call-options.ts";
import { KvUnavailableError, KvUncertainError } from "../errors.ts";
import type { ServerList } from "./server-list.ts";
import { hasCode, isHopeless } from "./try-failure.ts";

/** Called once with the error when no server responds, and with undefined when a server responds again. */
export type OnOutage = (error: KvUnavailableError | KvUncertainError | undefined) => void;

/** The pause before a failed call is repeated. It can be short, because each call also pauses between its rounds. */
const PAUSE_MS = 200;
/** The pause before a call that a full store has refused is repeated. */
export const FULL_STORE_PAUSE_MS = 1_000;
/** How long an operation may be cut off before a client without `onOutage` logs a warning. */
const WARNING_MS = 10_000;

export function isOutage(error: unknown): error is KvUnavailableError | KvUncertainError {
  return error instanceof KvUnavailableError || error instanceof KvUncertainError;
}

/** Keeps operations without a deadline, such as watches, retrying while no server responds. */
export class Outages {
  private readonly servers: ServerList;
  private readonly tell: OnOutage | undefined;
  private hasWarned = false;
  private isOn = false;
  private recoveries = 0;

  constructor(servers: ServerList, tell?: OnOutage) {
    this.servers = servers;
    this.tell = tell;
  }

  /**
   * Repeats `call` until a server responds. It gives up if the caller has set a timeout, if `isLate` returns true, if
   * no retry can succeed, or if the client has never reached a server, because the addresses may be wrong.
   * `beforeFirstContact` lifts the last of these limits. `call` may report each failed attempt to its argument, so that
   * the warning does not have to wait for the call's timeout.
   */
  async outlast<Result>(
    { timeoutMs, signal, beforeFirstContact }: KvCallOptions & { readonly beforeFirstContact?: true },
    call: (onFailure: (reason: string) => void) => Promise<Result>,
    isLate: () => boolean = () => false,
  ): Promise<Result> {
    let cutOff: { readonly sinceMs: number; readonly recoveries: number } | undefined;
    const onFailure = (reason: string): void => {
      const nowMs = this.servers.world.nowMs();
      if (cutOff?.recoveries !== this.recoveries) cutOff = { sinceMs: nowMs, recoveries: this.recoveries };
      if (nowMs - cutOff.sinceMs >= WARNING_MS) this.warn(reason);
    };
    for (;;) {
      const { recoveries } = this;
      try {
        const result = await call(onFailure);
        this.hasWarned = false;
        this.note(undefined);
        return result;
      } catch (error) {
        if (
          !isOutage(error) ||
          timeoutMs !== undefined ||
          (!this.servers.shared.hasReachedServer && !beforeFirstContact) ||
          isHopeless(error) ||
          isLate()
        )
          throw error;
        // Record an outage only if no outage has ended since this call began. Otherwise, this failure is outdated.
        if (recoveries === this.recoveries) this.note(error);
        onFailure(error.message);
        await this.pause(PAUSE_MS, signal);
      }
    }
  }

  /** Like `outlast`, but also waits for space. Servers whose disks are full refuse even renewals. */
  async outlastFullStore<Result>(options: KvCallOptions, call: () => Promise<Result>): Promise<Result> {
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

  private warn(reason: string): void {
    if (this.tell !== undefined || this.hasWarned) return;
    this.hasWarned = true;
    const message = `no Sundial server has been available for ${WARNING_MS / 1_000} s (${reason})`;
    this.servers.world.warn?.(
      `${message}; the client keeps retrying. Check the servers and their addresses`,
      "SUNDIAL_OUTAGE",
    );
  }

  private note(error: Parameters<OnOutage>[0]): void {
    if (this.isOn === (error !== undefined)) return;
    this.isOn = !this.isOn;
    if (!this.isOn) this.recoveries += 1;
    this.tell?.(error);
  }
}
