import type { KvCallOptions } from "../arguments/call-options.ts";
import { KvUnavailableError, KvUncertainError } from "../errors.ts";
import type { ServerList } from "./server-list.ts";
import { isHopeless } from "./try-failure.ts";

/** Called once with the error when no server responds, and with undefined when a server responds again. */
export type OnOutage = (error: KvUnavailableError | KvUncertainError | undefined) => void;

/** A call pauses between its rounds over the servers, too. */
const PAUSE_MS = 200;

/** Lets what waits for ever, such as a watch, outlast the times in which no server answers. */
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
   * Makes a call until it is answered. It fails as any other does where the caller has set a time-out, where no try can
   * ever succeed, and before the client has had its first answer: the addresses may be wrong.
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

  /** It ends early when the client is closed. */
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
