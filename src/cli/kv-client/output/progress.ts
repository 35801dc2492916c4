import type { Output } from "../command-io.ts";

const QUIET_MS = 1_000;
const REDRAW_MS = 250;
const CLEAR_LINE = "\r\x1b[K";

/** Shows a progress line with a count and a rate on a terminal, once work has taken more than a second. */
export class Progress {
  private readonly output: Output;
  private readonly what: string;
  private readonly startedMs = performance.now();
  private dueMs = this.startedMs + QUIET_MS;
  private done = 0;
  private isShown = false;

  /** @param what  the label after the count, such as "keys deleted" */
  constructor(output: Output, what: string) {
    this.output = output;
    this.what = what;
  }

  /** Runs `work` with a progress line, and clears the line when the work succeeds or fails. */
  static async of<Result>(
    output: Output,
    what: string,
    work: (progress: Progress) => Promise<Result>,
  ): Promise<Result> {
    const progress = new Progress(output, what);
    try {
      return await work(progress);
    } finally {
      await progress.clear();
    }
  }

  /** Removes the line until the next update, so that a message can take its place. */
  async clear(): Promise<void> {
    if (this.isShown) await this.output.write(CLEAR_LINE);
    this.isShown = false;
  }

  /**
   * Adds to the count of completed items.
   * @param share  the completed fraction of the whole work, from 0 to 1, if it is known
   */
  add(count: number, share?: number): void {
    this.done += count;
    const nowMs = performance.now();
    if (nowMs < this.dueMs || !this.output.isTerminal) return;
    this.dueMs = nowMs + REDRAW_MS;
    this.isShown = true;
    const rate = Math.round((1_000 * this.done) / (nowMs - this.startedMs));
    const percent = share === undefined ? "" : `${Math.floor(100 * share)} %, `;
    void this.output.write(`${CLEAR_LINE}${percent}${Math.round(this.done)} ${this.what}, ${rate}/s`);
  }
}
