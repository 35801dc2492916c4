import type { WatcherSlots } from "../front/watcher-slots.ts";
import { KvStatus } from "../gen/kv.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { Refused } from "./errors.ts";

export const STOPPING = "this gateway is stopping; try another gateway";

/** The calls that wait for something to happen. They end early when their caller hangs up or the gateway stops. */
export class Waits {
  private readonly slots: WatcherSlots;
  private readonly current = new Set<AbortController>();
  private isStopping = false;

  constructor(slots: WatcherSlots) {
    this.slots = slots;
  }

  /**
   * Runs `wait` with a signal that ends it early. Rejects with `Refused` during shutdown, or if too many clients wait.
   */
  async run<T>(context: KvContext, wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
    if (this.isStopping) throw new Refused(KvStatus.KV_UNAVAILABLE, STOPPING);
    const leave = this.slots.enter(context);
    if (leave === undefined)
      throw new Refused(
        KvStatus.KV_BUSY,
        "too many clients are waiting at this gateway; try another gateway",
      );
    const controller = new AbortController();
    const forget = context.onGone(() => controller.abort());
    this.current.add(controller);
    try {
      return await wait(controller.signal);
    } finally {
      forget();
      this.current.delete(controller);
      leave();
    }
  }

  stop(): void {
    this.isStopping = true;
    for (const controller of this.current) controller.abort();
  }
}
