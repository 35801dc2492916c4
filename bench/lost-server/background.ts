import { sleep } from "../harness/poll.ts";

/** Repeats actions until it is stopped, and counts their outcomes. */
export class Background {
  completed = 0;
  failed = 0;
  private isStopped = false;
  private readonly loops: Promise<void>[] = [];

  repeat(pauseMs: number, action: () => Promise<unknown>): void {
    this.loops.push(this.loop(pauseMs, action));
  }

  /** Resolves when the actions in progress have ended. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.loops);
  }

  private async loop(pauseMs: number, action: () => Promise<unknown>): Promise<void> {
    while (!this.isStopped) {
      try {
        await action();
        this.completed += 1;
      } catch {
        this.failed += 1;
      }
      await sleep(pauseMs);
    }
  }
}
