import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { RepeatedWarning } from "../calls/repeated-warning.ts";
import type { ClientCore } from "../client-core.ts";
import { type Contender, UpdateQueue } from "./update-queue.ts";

const STALLED =
  "an update has kept other updates of its key waiting for the client's timeout, so the next update starts; its callback may be stuck, or wait for another update of that key, or no server responds";

/**
 * Lets the updates of one client take turns on a contended key, because only one of their commits could succeed. A key
 * can also rest, which gives other clients their turns.
 */
export class UpdateQueues {
  private readonly queues = new Map<string, UpdateQueue>();
  private readonly restEndsMs = new Map<string, number>();
  private readonly core: ClientCore;
  private readonly stalls: RepeatedWarning;

  constructor(core: ClientCore) {
    this.core = core;
    this.stalls = new RepeatedWarning(core.world, "SUNDIAL_UPDATE_STALLED");
    onAbort(core.lifecycle.closed, () => {
      for (const queue of this.queues.values()) queue.dismissWaiters();
    });
  }

  /** Whether an update of this key must wait before it commits. */
  has(name: string): boolean {
    return this.lengthOf(name) > 0;
  }

  /** Returns the first of the keys with the longest queue. There must be at least one key. */
  busiest(names: readonly string[]): string {
    return names.reduce((best, name) => (this.lengthOf(name) > this.lengthOf(best) ? name : best));
  }

  noteReturn(name: string, runStartMs: number): void {
    this.queues.get(name)?.noteReturn(runStartMs);
  }

  startRest(name: string, durationMs: number): void {
    const nowMs = this.core.world.nowMs();
    // Forget the oldest rests. Examining all of them would take quadratic time with many contended keys.
    for (const [other, endMs] of this.restEndsMs) {
      if (endMs > nowMs) break;
      this.restEndsMs.delete(other);
    }
    this.restEndsMs.delete(name);
    this.restEndsMs.set(name, nowMs + durationMs);
  }

  restLeftMs(name: string): number {
    const endMs = this.restEndsMs.get(name);
    return endMs === undefined ? 0 : Math.max(endMs - this.core.world.nowMs(), 0);
  }

  /** Adds an update to the key's queue. In a new queue, it holds the turn at once, and is not woken. */
  join(name: string, contender: Contender): UpdateQueue {
    const existing = this.queues.get(name);
    if (existing !== undefined) {
      existing.add(contender);
      return existing;
    }
    const queue = new UpdateQueue(contender, {
      clock: this.core.world,
      turnLimitMs: this.core.timeoutMs,
      onStall: () => this.stalls.log(() => STALLED),
      onEmpty: () => this.queues.delete(name),
    });
    this.queues.set(name, queue);
    return queue;
  }

  /** A rest without a queue counts as one update. */
  private lengthOf(name: string): number {
    return this.queues.get(name)?.length ?? (this.restLeftMs(name) > 0 ? 1 : 0);
  }
}
