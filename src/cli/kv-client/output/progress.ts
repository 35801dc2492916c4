import type { Output } from "../command-io.ts";

const QUIET_MS = 1_000;
const EVERY_MS = 250;
const CLEAR_LINE = "\r\x1b[K";

/** Shows on a terminal how far work has come that takes over a second, and its rate. */
export class Progress {
  private readonly output: Output;
  private readonly what: string;
  private readonly startedMs = performance.now();
  private dueMs = this.startedMs + QUIET_MS;
  private done = 0;
  private isShown = false;

  /** @param what  follows the number, as in "keys deleted" */
  constructor(output: Output, what: string) {
    this.output = output;
    this.what = what;
  }

  /** Runs `work`, and leaves the line empty however that ends. */
  static async of<Result>(
    output: Output,
    what: string,
    work: (progress: Progress) => Promise<Result>,
  ): Promise<Result> {
    const progress = new Progress(output, what);
    try {
      return await work(progress);
    } finally {
      if (progress.isShown) await output.write(CLEAR_LINE);
    }
  }

  /** @param share  of the whole work, from 0 to 1, where that is known */
  add(count: number, share?: number): void {
    this.done += count;
    const nowMs = performance.now();
    if (nowMs < this.dueMs || !this.output.isTerminal) return;
    this.dueMs = nowMs + EVERY_MS;
    this.isShown = true;
    const rate = Math.round((1_000 * this.done) / (nowMs - this.startedMs));
    const percent = share === undefined ? "" : `${Math.floor(100 * share)} %, `;
    void this.output.write(`${CLEAR_LINE}${percent}${Math.round(this.done)} ${this.what}, ${rate}/s`);
  }
}
