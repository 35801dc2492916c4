const NOTHING = (): void => {};

/** A fair lock: shared tasks run concurrently and exclusive tasks run alone, in arrival order. */
export class ReadWriteLock {
  /** Resolves when the latest exclusive task has finished. */
  private barrier: Promise<unknown> = Promise.resolve();
  /** The unfinished shared tasks that arrived after the latest exclusive task. */
  private readonly sharing = new Set<Promise<unknown>>();

  shared<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.barrier.then(work);
    const forget = (): boolean => this.sharing.delete(result);
    result.then(forget, forget);
    this.sharing.add(result);
    return result;
  }

  exclusive<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = Promise.allSettled([this.barrier, ...this.sharing]).then(work);
    this.sharing.clear();
    this.barrier = result.then(NOTHING, NOTHING);
    return result;
  }
}
