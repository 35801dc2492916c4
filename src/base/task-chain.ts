/** Runs asynchronous tasks one at a time, in arrival order. A task that fails does not affect the later ones. */
export class TaskChain {
  private last: Promise<void> = Promise.resolve();

  /** Queues a task, and returns its outcome. The task never starts before this method has returned. */
  run<Result>(task: () => Result | Promise<Result>): Promise<Result> {
    const outcome = this.last.then(task);
    this.last = outcome.then(ignore, ignore);
    return outcome;
  }

  /** Resolves when all tasks that are queued now have ended. */
  idle(): Promise<void> {
    return this.last;
  }
}

/** Runs the tasks that share a key one at a time, in arrival order. A task whose keys are free starts at once. */
export class KeyedMutex {
  /** For each locked key, a promise for the end of its last task. */
  private readonly ends = new Map<string, Promise<void>>();

  take<Result>(keys: readonly string[], task: () => Promise<Result>): Promise<Result> {
    const earlier = keys.map((key) => this.ends.get(key)).filter((end) => end !== undefined);
    const outcome = earlier.length === 0 ? task() : Promise.all(earlier).then(task);
    const release = (): void => {
      for (const key of keys) if (this.ends.get(key) === end) this.ends.delete(key);
    };
    const end = outcome.then(release, release);
    for (const key of keys) this.ends.set(key, end);
    return outcome;
  }
}

function ignore(): void {}
