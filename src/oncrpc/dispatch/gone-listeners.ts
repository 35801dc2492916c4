import { contain } from "../contain.ts";

/** The listeners to call when a client disconnects. */
export class GoneListeners {
  private listeners: Set<() => void> | undefined;
  private readonly origin: { fail(error: unknown): void };

  /** @param origin  receives any exception from a listener. The remaining listeners are still called. */
  constructor(origin: GoneListeners["origin"]) {
    this.origin = origin;
  }

  get isEmpty(): boolean {
    return (this.listeners?.size ?? 0) === 0;
  }

  /**
   * Calls `listener` at the next {@link notify}, or in the next tick if the client has already disconnected.
   * @returns a function that removes the listener
   */
  add(listener: () => void, isGone: boolean): () => void {
    this.listeners ??= new Set();
    const { listeners } = this;
    listeners.add(listener);
    if (isGone) process.nextTick(() => this.notify());
    return () => listeners.delete(listener);
  }

  /** Calls all listeners, and removes them. */
  notify(): void {
    const { listeners } = this;
    this.listeners = undefined;
    for (const listener of listeners ?? []) contain(listener, (error) => this.origin.fail(error));
  }
}
