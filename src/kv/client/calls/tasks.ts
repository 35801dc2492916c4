/** Counts work in progress, so that a shutdown can wait for it. */
export class Tasks {
  private running = 0;
  private readonly waiters: (() => void)[] = [];

  get count(): number {
    return this.running;
  }

  get isIdle(): boolean {
    return this.running === 0;
  }

  begin(): void {
    this.running += 1;
  }

  readonly end = (): void => {
    this.running -= 1;
    if (this.isIdle) while (this.waiters.length > 0) this.waiters.pop()!();
  };

  /** Counts `task` until it settles, and returns its outcome. */
  track<Result>(task: Promise<Result>): Promise<Result> {
    this.begin();
    return task.finally(this.end);
  }

  /** Resolves when no task is running. */
  async idle(): Promise<void> {
    while (!this.isIdle) await new Promise<void>((resolve) => this.waiters.push(resolve));
  }
}
