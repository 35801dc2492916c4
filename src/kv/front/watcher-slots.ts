/**
 * Limits the connections that are used only for waiting. They are never idle, so they are never evicted, and
 * must not use up all connections.
 */
export class WatcherSlots {
  private readonly limit: number;
  /** The number of waiting calls for each caller's address. */
  private readonly calls = new Map<string, number>();

  /** @param limit the maximum number of connections with waiting calls */
  constructor(limit: number) {
    this.limit = limit;
  }

  /** Registers a waiting call. Returns false if that would exceed the limit on connections with waiting calls. */
  enter(caller: string): boolean {
    const calls = this.calls.get(caller) ?? 0;
    if (calls === 0 && this.calls.size >= this.limit) return false;
    this.calls.set(caller, calls + 1);
    return true;
  }

  leave(caller: string): void {
    const calls = this.calls.get(caller)! - 1;
    if (calls === 0) this.calls.delete(caller);
    else this.calls.set(caller, calls);
  }
}
