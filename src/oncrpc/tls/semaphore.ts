/** Lets a limited number of tasks run at a time; the others wait, first come, first served. */
export class Semaphore {
  private readonly limit: number;
  private readonly startsPerPass: number | undefined;
  private taken = 0;
  private startsInPass = 0;
  /** The waiting tasks, oldest first. */
  private readonly waiting = new Set<() => void>();

  /** @param startsPerPass  how many tasks may start in one pass of the event loop. Default: any number */
  constructor(limit: number, startsPerPass?: number) {
    this.startsPerPass = startsPerPass;
    this.limit = limit;
  }

  get waiters(): number {
    return this.waiting.size;
  }

  /**
   * Calls `begin` as soon as a permit is free, possibly synchronously. The task must call `give` when it is done.
   * @returns a function that cancels the wait; it does nothing after `begin` was called
   */
  take(begin: () => void): () => void {
    // Wrap the callback in a new function, so that the set of waiters can hold the same callback twice.
    const waiter = (): void => begin();
    this.waiting.add(waiter);
    this.startWaiters();
    return () => void this.waiting.delete(waiter);
  }

  /** Releases a permit, and starts the next waiting task. */
  give(): void {
    this.taken -= 1;
    this.startWaiters();
  }

  private startWaiters(): void {
    for (const next of this.waiting) {
      if (this.taken === this.limit || this.startsInPass === this.startsPerPass) return;
      if (this.startsPerPass !== undefined && this.startsInPass++ === 0) setImmediate(() => this.nextPass());
      this.taken += 1;
      this.waiting.delete(next);
      next();
    }
  }

  private nextPass(): void {
    this.startsInPass = 0;
    this.startWaiters();
  }
}
