const NOTHING = (): void => {};

/** A fair lock: shared tasks run concurrently and exclusive tasks run alone, in arrival order. */
export class ReadWriteLock {
  /** Resolves when the latest exclusive task has finished. */
  private barrier: Promise<unknown> = Promise.resolve();
  /**
   * For each `subject` passed to `shared`, a promise for the end of its last task. Only tasks that arrived after the
   * latest exclusive task are included.
   */
  private readonly ends = new Map<unknown, Promise<unknown>>();

  /** @param subject  shared tasks with the same subject run one at a time. By default, each task is independent */
  shared<Result>(work: () => Promise<Result>, subject: unknown = work): Promise<Result> {
    const result = (this.ends.get(subject) ?? this.barrier).then(work);
    const forget = (): void => {
      if (this.ends.get(subject) === end) this.ends.delete(subject);
    };
    const end = result.then(forget, forget);
    this.ends.set(subject, end);
    return result;
  }

  exclusive<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = Promise.all([this.barrier, ...this.ends.values()]).then(work);
    this.ends.clear();
    this.barrier = result.then(NOTHING, NOTHING);
    return result;
  }
}
