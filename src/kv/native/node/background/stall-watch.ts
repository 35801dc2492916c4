import type { OnEvent } from "../../../events/events.ts";

/** A background task whose progress is monitored. */
export interface Job {
  /** The task's name in log messages, such as "compacting history". */
  readonly name: string;
  /** How long the task may have work but make no progress before it counts as stalled. */
  readonly patienceMs: number;
  /** Returns any value that changes as the task progresses, or undefined if it has no work. */
  position(): unknown;
}

/** Detects background tasks that have work to do but make no progress. */
export class StallWatch {
  private readonly jobs: readonly Job[];
  private readonly onEvent: OnEvent;
  private readonly seen = new Map<Job, { readonly position: unknown; stillMs: number }>();

  constructor(jobs: readonly Job[], onEvent: OnEvent) {
    this.jobs = jobs;
    this.onEvent = onEvent;
  }

  get isAnyStalled(): boolean {
    return this.jobs.some((job) => this.isStalled(job));
  }

  /**
   * Checks each task, and logs when it stalls or resumes.
   * @param passedMs  the time since the last check, excluding pauses of the whole process
   */
  poll(passedMs: number): void {
    for (const job of this.jobs) {
      const wasStalled = this.isStalled(job);
      const position = job.position();
      const seen = this.seen.get(job);
      if (position !== undefined && position === seen?.position) seen.stillMs += passedMs;
      else this.seen.set(job, { position, stillMs: 0 });
      if (this.isStalled(job) === wasStalled) continue;
      const stalled = `has made no progress for ${job.patienceMs / 1000} s; see "makes no progress" in docs/operations/troubleshooting.md`;
      this.onEvent({ kind: "finding", message: `${job.name} ${wasStalled ? "continues" : stalled}` });
    }
  }

  private isStalled(job: Job): boolean {
    return (this.seen.get(job)?.stillMs ?? 0) >= job.patienceMs;
  }
}
