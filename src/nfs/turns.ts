const NOTHING = (): void => {};

/** Lets work run beside other work, or alone, in the order in which it came. */
export class Turns {
  /** The end of the latest work that runs alone. */
  private barrier: Promise<unknown> = Promise.resolve();
  /** The ends of what has come since, by subject. */
  private readonly ends = new Map<unknown, Promise<unknown>>();

  /** @param subject  work on the same one runs one after the other. Default: none */
  beside<Result>(work: () => Promise<Result>, subject: unknown = work): Promise<Result> {
    const result = (this.ends.get(subject) ?? this.barrier).then(work);
    const forget = (): void => {
      if (this.ends.get(subject) === end) this.ends.delete(subject);
    };
    const end = result.then(forget, forget);
    this.ends.set(subject, end);
    return result;
  }

  alone<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = Promise.all([this.barrier, ...this.ends.values()]).then(work);
    this.ends.clear();
    this.barrier = result.then(NOTHING, NOTHING);
    return result;
  }
}
