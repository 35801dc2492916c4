import { contain } from "../contain.ts";

/** Functions to call when a caller has gone. */
export class GoneListeners {
  private listeners: Set<() => void> | undefined;
  private readonly origin: { fail(error: unknown): void };

  /** @param origin  gets what a listener throws; the other listeners are told all the same */
  constructor(origin: GoneListeners["origin"]) {
    this.origin = origin;
  }

  get isEmpty(): boolean {
    return (this.listeners?.size ?? 0) === 0;
  }

  /**
   * Calls `listener` at the next {@link tell}; in a moment, when the caller has gone already.
   * @returns a function that removes the listener
   */
  add(listener: () => void, isGone: boolean): () => void {
    this.listeners ??= new Set();
    const { listeners } = this;
    listeners.add(listener);
    if (isGone) process.nextTick(() => this.tell());
    return () => listeners.delete(listener);
  }

  /** Calls all of them, and forgets them. */
  tell(): void {
    const { listeners } = this;
    this.listeners = undefined;
    for (const listener of listeners ?? []) contain(listener, (error) => this.origin.fail(error));
  }
}
