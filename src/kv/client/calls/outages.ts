import type { KvCallOptions } from "../arguments/call-options.ts";
import { KvUnavailableError, KvUncertainError } from "../errors.ts";
import type { ServerList } from "./server-list.ts";
import { isHopeless } from "./try-failure.ts";

/** Called once with the error when no server responds, and with undefined when a server responds again. */
export type OnOutage = (error: KvUnavailableError | KvUncertainError | undefined) => void;

/** The pause before a failed call is repeated. It can be short, because each call also pauses between its rounds. */
const PAUSE_MS = 200;

/** Keeps operations without a deadline, such as watches, retrying while no server responds. */
export class Outages {
  private readonly servers: ServerList;
  private readonly tell: OnOutage;
  private isOn = false;
  private recoveries = 0;

  constructor(servers: ServerList, tell: OnOutage = () => {}) {
    this.servers = servers;
    this.tell = tell;
  }

  /**
   * Repeats `call` until a server responds. It gives up if the caller has set a timeout, if `isLate` returns true, if
   * no retry can succeed, or if the client has never reached a server, because the addresses may be wrong.
   */
  async outlast<Result>(
    { timeoutMs, signal }: KvCallOptions,
    call: () => Promise<Result>,
    isLate: () => boolean = () => false,
  ): Promise<Result> {
    for (;;) {
      const { recoveries } = this;
      try {
        const result = await call();
        this.note(undefined);
        return result;
      } catch (error) {
        const isOutage = error instanceof KvUnavailableError || error instanceof KvUncertainError;
        if (
          !isOutage ||
          timeoutMs !== undefined ||
          this.servers.cluster === 0 ||
          isHopeless(error) ||
          isLate()
        )
          throw error;
        // A call that started during an outage can still fail after another call has seen its end.
        if (recoveries === this.recoveries) this.note(error);
        await this.pause(PAUSE_MS, signal);
      }
    }
  }

  /** Waits for `ms`, or until the signal is aborted or the client is closed. */
  pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
    return this.servers.pauses.wait(ms, signal);
  }

  private note(error: Parameters<OnOutage>[0]): void {
    if (this.isOn === (error !== undefined)) return;
    this.isOn = !this.isOn;
    if (!this.isOn) this.recoveries += 1;
    this.tell(error);
  }
}
