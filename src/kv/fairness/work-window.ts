import { RoundRobinQueue } from "../model/round-robin-queue.ts";
import type { Clock } from "../ports.ts";

/** The total cost of the calls that the engine works on at a time. */
export const WINDOW_BYTES: number = 8 << 20;
/** A connection whose calls cost no more than this in total never waits for the window. */
export const LIGHT_BYTES: number = 64 << 10;
const EXPIRY_CHECK_MS = 100;

export interface QueuedCall {
  readonly deadlineMs: number;
  /** Starts the call, which enters the window. It must not throw. */
  start(): void;
  /** The call, or an earlier call of its connection, has waited until its deadline. */
  expire(): void;
}

/**
 * Limits the work inside the engine. The engine's queues, above all the log, are first in, first out, so a call waits
 * for everything ahead of it. Heavy connections therefore queue here instead, where they take turns.
 */
export class WorkWindow {
  private readonly clock: Clock;
  private readonly queue = new RoundRobinQueue<object, QueuedCall>();
  private usedBytes = 0;
  private isStartScheduled = false;
  private isExpiryScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** @param heldBytes  the cost of all of the connection's calls, including the new one */
  isOpenFor(connection: object, heldBytes: number): boolean {
    if (this.queue.isEmpty && this.usedBytes < WINDOW_BYTES) return true;
    return heldBytes <= LIGHT_BYTES && !this.queue.has(connection);
  }

  enter(bytes: number): void {
    this.usedBytes += bytes;
  }

  leave(bytes: number): void {
    this.usedBytes -= bytes;
    if (this.queue.isEmpty || this.isStartScheduled) return;
    // At most one window of queued calls starts in each turn, even if they complete at once.
    this.isStartScheduled = true;
    this.clock.endOfTurn(() => this.startQueued());
  }

  enqueue(connection: object, call: QueuedCall): void {
    this.queue.add(connection, call);
    this.scheduleExpiry();
  }

  private startQueued(): void {
    this.isStartScheduled = false;
    while (!this.queue.isEmpty && this.usedBytes < WINDOW_BYTES) this.queue.take().start();
  }

  private scheduleExpiry(): void {
    if (this.isExpiryScheduled || this.queue.isEmpty) return;
    this.isExpiryScheduled = true;
    this.clock.after(EXPIRY_CHECK_MS, () => {
      this.isExpiryScheduled = false;
      const nowMs = this.clock.nowMs();
      for (const call of this.queue.takeOwnersWhere(({ deadlineMs }) => deadlineMs <= nowMs)) call.expire();
      this.scheduleExpiry();
    });
  }
}
