import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { durationText } from "../../../base/duration.ts";
import { JobProcesses } from "../../../base/os/job-processes.ts";
import { IS_WINDOWS } from "../../../base/os/platform.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { Deadline } from "../../../kv/platform/deadline.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import type { CommandContext } from "../command-context.ts";
import { jobVariables } from "./job-cluster.ts";

export interface CheckOptions {
  /** A command line for the system's shell. */
  readonly line: string;
  /** The pause between two runs. Default: 1,000. */
  readonly intervalMs: number | undefined;
  /** A run that takes longer is killed, and counts as a failure. */
  readonly timeoutMs: number;
}

const DEFAULT_INTERVAL_MS = 1_000;
/** How much of the end of a check's standard error is kept for a message. */
const ERROR_OUTPUT_LIMIT = 500;
/** How long to wait for the rest of that output after the check has exited. */
const ERROR_OUTPUT_WAIT_MS = 100;

/** Runs the command of `put --check` repeatedly. */
export class HealthCheck {
  private readonly context: CommandContext;
  private readonly options: CheckOptions;
  private readonly env: NodeJS.ProcessEnv;
  private isFirstRun = true;

  constructor(context: CommandContext, options: CheckOptions) {
    this.context = context;
    this.options = options;
    this.env = { ...process.env, ...jobVariables(context.options) };
  }

  /** Resolves to true when the check succeeds, or to false when `signal` is aborted. */
  async untilSuccess(signal: AbortSignal): Promise<boolean> {
    // A failure is normal while the command starts. Report it once if it lasts, because the check itself may be wrong.
    let patience = this.isFirstRun ? new Deadline(processClock, this.options.timeoutMs) : undefined;
    for (;;) {
      const failure = await this.runNext(signal);
      if (signal.aborted) return false;
      if (failure === undefined) return true;
      if (patience?.hasPassed !== true) continue;
      patience = undefined;
      await this.context.note(`${failure}; the key is not written until the check succeeds`);
    }
  }

  /** Resolves to the description of the first failure, or to undefined when `signal` is aborted. */
  async untilFailure(signal: AbortSignal): Promise<string | undefined> {
    for (;;) {
      const failure = await this.runNext(signal);
      if (signal.aborted) return undefined;
      if (failure !== undefined) return failure;
    }
  }

  /** Returns the description of a failure, or undefined after a success. */
  private async runNext(signal: AbortSignal): Promise<string | undefined> {
    if (!this.isFirstRun) await sleep(processClock, this.options.intervalMs ?? DEFAULT_INTERVAL_MS, signal);
    this.isFirstRun = false;
    if (signal.aborted) return undefined;
    return this.run(signal).catch(
      (error: unknown) => `the check cannot be run: ${describeSystemError(error)}`,
    );
  }

  private async run(signal: AbortSignal): Promise<string | undefined> {
    const { line, timeoutMs } = this.options;
    const job = JobProcesses.marked(randomBytes(8).toString("hex"));
    // The check has its own session, so that Ctrl-C at the terminal does not make it fail.
    const child = spawn(line, {
      shell: true,
      env: { ...this.env, ...job.variables },
      stdio: ["ignore", "ignore", "pipe"],
      detached: !IS_WINDOWS,
    });
    const exited = once(child, "exit");
    const closed = new Promise((resolve) => child.once("close", resolve));
    if (child.pid !== undefined) job.addCommand(child.pid, !IS_WINDOWS);
    let output = "";
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      output = (output + text).slice(-ERROR_OUTPUT_LIMIT);
    });
    try {
      if ((await new Deadline(processClock, timeoutMs, signal).race(exited)) === undefined) {
        job.kill();
        return `the check took longer than ${durationText(timeoutMs)}`;
      }
      if (child.exitCode === 0) return undefined;
      await new Deadline(processClock, ERROR_OUTPUT_WAIT_MS).race(closed);
      const lastLine = output.trim().split("\n").at(-1);
      const how = child.signalCode ?? `exit code ${child.exitCode}`;
      return `the check ended with ${how}${lastLine ? ` and printed ${JSON.stringify(lastLine)}` : ""}`;
    } finally {
      child.stderr?.destroy();
    }
  }
}
