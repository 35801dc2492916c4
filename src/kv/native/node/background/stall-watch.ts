/** Work in the background, as it looks from outside. */
export interface Job {
  /** For people: "compacting history". */
  readonly name: string;
  /** How long it may stand still while it has something to do. */
  readonly patienceMs: number;
  /** Where it stands: any value that changes with its progress; undefined: there is nothing to do. */
  position(): unknown;
}

/** Notices work that has something to do, and makes no progress. */
export class StallWatch {
  private readonly jobs: readonly Job[];
  private readonly tell: (message: string) => void;
  private readonly seen = new Map<Job, { readonly position: unknown; stillMs: number }>();

  constructor(jobs: readonly Job[], tell: (message: string) => void) {
    this.jobs = jobs;
    this.tell = tell;
  }

  get isAnyStalled(): boolean {
    return this.jobs.some((job) => this.isStalled(job));
  }

  /** @param passedMs  since the last look, without any time for which the whole process stood still */
  look(passedMs: number): void {
    for (const job of this.jobs) {
      const wasStalled = this.isStalled(job);
      const position = job.position();
      const seen = this.seen.get(job);
      if (position !== undefined && position === seen?.position) seen.stillMs += passedMs;
      else this.seen.set(job, { position, stillMs: 0 });
      if (this.isStalled(job) === wasStalled) continue;
      const stalled = `has made no progress for ${job.patienceMs / 1000} s; see "makes no progress" in docs/troubleshooting.md`;
      this.tell(`${job.name} ${wasStalled ? "continues" : stalled}`);
    }
  }

  private isStalled(job: Job): boolean {
    return (this.seen.get(job)?.stillMs ?? 0) >= job.patienceMs;
  }
}
