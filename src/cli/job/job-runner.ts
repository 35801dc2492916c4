/**
 * This folder runs and supervises jobs. A job is the external command after `--` in `kv_client` or `kv_server --dev`, together
 * with the processes that it starts. Start reading at `JobRunner.run`.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync } from "node:fs";
import { constants } from "node:os";
import { isatty } from "node:tty";
import { hasControllingTerminal, isUnderNohup } from "../../base/nohup.ts";
import {
  isInForeground,
  isProtected,
  JobProcesses,
  requireConfinement,
} from "../../base/os/job-processes.ts";
import { IS_WINDOWS } from "../../base/os/platform.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { processClock } from "../../kv/platform/process-clock.ts";
import { sleep } from "../../kv/platform/sleep.ts";
import { CommandFailure, ExitCode } from "../exit-codes.ts";
import { extraStdio, inheritedDescriptors, type MarkFile, openMarkFile } from "./descriptors.ts";
import { Guardian } from "./guardian-process.ts";
import { SignalRelay } from "./signal-relay.ts";

/** The program that runs a job. */
export interface JobHost {
  /** Variables for each run. An undefined value removes the variable. */
  readonly variables: NodeJS.ProcessEnv;
  /** A temporary directory, which the guardian deletes if this process is killed. */
  readonly directory?: string;
  note(message: string): Promise<void>;
  /**
   * Resolves with the result of `wait`, or with undefined once the user has interrupted the program.
   * @param handleCtrlC  called for each SIGINT; if it returns true, the signal does not count as an interruption
   */
  orInterrupted<Result>(wait: Promise<Result>, handleCtrlC?: () => boolean): Promise<Result | undefined>;
}

/** The lock that a job must not outlive. */
export interface JobLock {
  /** Aborted when the job should finish. */
  readonly warning: AbortSignal;
  /** Aborted when the job must be killed. */
  readonly signal: AbortSignal;
  /** The time until the lock expires, unless it is renewed. */
  readonly leftMs: number;
}

export interface JobOptions {
  /** Variables to add to the inherited environment. An undefined value removes the variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The command's standard input. By default, it inherits the standard input of this process. */
  readonly input?: Uint8Array | string;
  /** If true, the command's output goes to standard error, because standard output has this program's own result. */
  readonly printsToStderr?: boolean;
  /** The lock that the job runs under. If set, the job lasts until the command's descendants have exited too. */
  readonly lock?: JobLock;
  /** If true, a job under a lock ends with its command, and background processes keep running. */
  readonly leaveBackground?: boolean;
  /** Aborted when the job is to get SIGTERM. */
  readonly stop?: AbortSignal;
  /** Aborted when the job is to be killed. */
  readonly kill?: AbortSignal;
  /** If true, the command gets this process's signals unchanged. Otherwise, an interruption sends the job SIGTERM. */
  readonly passesSignals?: boolean;
  /** With `passesSignals`, a signal that asks the command to end is passed on only when this has resolved. */
  readonly beforeStop?: () => Promise<void>;
  /** If set, the processes that the command leaves behind get SIGTERM, and SIGKILL after this time. */
  readonly leftoverGraceMs?: number;
}

export interface JobEnd {
  /** The exit code or, as in a shell, 128 plus the number of the signal that ended the command. */
  readonly code: number;
  /** How the command ended, for messages: "exit code 3" or "SIGKILL". */
  readonly how: string;
  /** Whether the user interrupted this process while the job ran. */
  readonly wasInterrupted: boolean;
}

const TRACK_MS = 100;
const BACKGROUND_POLL_MS = 50;
const BACKGROUND_NOTE_MS = 1_000;
/**
 * The interval of polls for background processes after `BACKGROUND_NOTE_MS`. It is longer because each poll reads all processes of
 * the machine, and the wait may last for days.
 */
const SLOW_POLL_MS = 500;

/** Runs a command, once or repeatedly. A guardian process kills the running job if this process exits first. */
export class JobRunner {
  private readonly host: JobHost;
  private readonly command: readonly string[];
  private readonly descriptors = inheritedDescriptors();
  /** A new session detaches the command from the terminal, and so from the terminal's SIGHUP. Windows has no sessions. */
  private readonly leadsSession = !IS_WINDOWS && (isUnderNohup() || !hasControllingTerminal());
  private readonly guardian: Guardian;
  /** It lasts from the first run until `close`, so that no signal is lost between two runs. */
  private relay: SignalRelay | undefined;

  constructor(host: JobHost, command: readonly string[]) {
    if (command[0] === "")
      throw new CommandFailure(ExitCode.USAGE, "the name of the command to run is empty");
    // Only warn about U+FFFD in the command. Node puts it in place of invalid UTF-8, but the user may also have typed
    // it.
    if (command.some((word) => word.includes("\ufffd")))
      void host.note("bytes in the command that are not UTF-8 become U+FFFD; a script keeps them unchanged");
    this.host = host;
    this.command = command;
    this.guardian = new Guardian(host.directory);
  }

  /** Runs the command once, and waits for the job to end. Rejects with a `CommandFailure` if it cannot be started. */
  async run(options: JobOptions): Promise<JobEnd> {
    const { lock } = options;
    const mark = randomBytes(8).toString("hex");
    const markFile = lock && openMarkFile(mark);
    const job = JobProcesses.marked(mark, markFile?.inJob);
    if (lock !== undefined) orRefuse(() => job.confine());
    if (options.passesSignals) {
      this.relay ??= new SignalRelay(!this.leadsSession, options.beforeStop);
      this.relay.job = job;
    }
    const tracking = this.track(job, lock);
    try {
      return await this.supervise(job, this.start(job, markFile, options), options);
    } finally {
      clearInterval(tracking);
      this.guardian.guard({});
      job.release();
      if (markFile !== undefined) closeSync(markFile.own);
    }
  }

  private start(
    job: JobProcesses,
    markFile: MarkFile | undefined,
    { env, input, lock, printsToStderr }: JobOptions,
  ): ChildProcess {
    const { leadsSession } = this;
    const [file, ...args] = this.command;
    this.guard(job, lock);
    let child: ChildProcess;
    try {
      child = spawn(file!, args, {
        env: { ...process.env, ...this.host.variables, ...env, ...job.variables },
        stdio: [
          input === undefined ? "inherit" : "pipe",
          printsToStderr ? process.stderr.fd : "inherit",
          "inherit",
          ...extraStdio(this.descriptors, markFile),
        ],
        detached: leadsSession,
      });
    } catch (error) {
      // Node.js throws some errors instead of emitting them, such as that for a batch file on Windows.
      throw IS_WINDOWS ? cannotRun(file!, error) : error;
    }
    if (child.pid !== undefined) job.addCommand(child.pid, leadsSession);
    this.guard(job, lock);
    // Write errors are ignored, because the command does not have to read its input.
    child.stdin?.on("error", () => {}).end(input!);
    return child;
  }

  /** Waits for the job to end, and signals it if the lock is lost or the user interrupts. */
  private async supervise(
    job: JobProcesses,
    child: ChildProcess,
    { input, lock, leaveBackground, stop, kill, leftoverGraceMs }: JobOptions,
  ): Promise<JobEnd> {
    const { relay } = this;
    let isTerminating = false;
    const terminate = (): void => {
      isTerminating = true;
      job.terminate();
    };
    let gotCtrlC = false;
    // Ignore Ctrl-C while the command runs interactively. The terminal sends SIGINT to the command too, which decides
    // whether to exit: a REPL, for example, only discards its input line.
    const leaveCtrlCToCommand = (): boolean => {
      const isRunning = child.exitCode === null && child.signalCode === null;
      gotCtrlC = isRunning && input === undefined && isatty(0) && isInForeground();
      return gotCtrlC;
    };
    const over = new AbortController();
    for (const cause of [lock?.warning, stop]) whenAborted(cause, terminate, over.signal);
    for (const cause of [lock?.signal, kill]) whenAborted(cause, () => job.kill(), over.signal);
    try {
      const ended = this.endOf(child).then(async (end) => {
        job.hasCommandExited = true;
        // After Ctrl-C, send SIGTERM too, because a script's background processes ignore SIGINT.
        const endsRest =
          gotCtrlC || relay?.hasEndedCommand(child.signalCode) || leftoverGraceMs !== undefined;
        if (endsRest && !isTerminating) terminate();
        if (leftoverGraceMs !== undefined)
          whenAborted(AbortSignal.timeout(leftoverGraceMs), () => job.kill(), over.signal);
        if ((lock !== undefined && !leaveBackground) || isTerminating) await this.waitForRest(job);
        return end;
      });
      const end = await this.host.orInterrupted(ended, leaveCtrlCToCommand);
      // With a relay, the command has the interrupting signal, and decides itself whether to end.
      if (relay !== undefined) return { ...(await ended), wasInterrupted: relay.isStopping };
      if (end === undefined) terminate();
      return { ...(end ?? (await ended)), wasInterrupted: end === undefined };
    } finally {
      over.abort();
    }
  }

  /** Periodically records the job's processes, and sends them and the lock's deadline to the guardian. */
  private track(job: JobProcesses, lock: JobLock | undefined): NodeJS.Timeout {
    let hasWarned = false;
    return setInterval(() => {
      const pids = job.track();
      this.guard(job, lock);
      const protectedPid = lock === undefined || hasWarned ? undefined : pids.find(isProtected);
      if (protectedPid === undefined) return;
      hasWarned = true;
      void this.host.note(
        `process ${protectedPid} belongs to another user and cannot be killed if the lock is lost; run kv_client itself as that user or as root`,
      );
    }, TRACK_MS);
  }

  private guard(job: JobProcesses, lock: JobLock | undefined): void {
    const deadline = lock && { deadlineMs: Number(process.hrtime.bigint()) / 1e6 + lock.leftMs };
    this.guardian.guard({ job: job.identity, ...deadline });
  }

  /** Lets the guardian exit. Call this after the last run. */
  close(): void {
    this.relay?.close();
    this.guardian.close();
  }

  private endOf(child: ChildProcess): Promise<Omit<JobEnd, "wasInterrupted">> {
    return new Promise((resolve, reject) => {
      child.on("error", (error) => reject(cannotRun(this.command[0]!, error)));
      child.on("exit", (code, name) =>
        resolve({ code: code ?? 128 + constants.signals[name!], how: name ?? `exit code ${code}` }),
      );
    });
  }

  /** Waits until the command's background processes have exited. */
  private async waitForRest(job: JobProcesses): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += BACKGROUND_POLL_MS) {
      const left = job.list();
      if (left.length === 0) return;
      if (waitedMs === BACKGROUND_NOTE_MS)
        void this.host.note(
          `waiting for the background processes of ${this.command[0]}: PID ${left.slice(0, 5).join(", ")}`,
        );
      await sleep(processClock, waitedMs < BACKGROUND_NOTE_MS ? BACKGROUND_POLL_MS : SLOW_POLL_MS);
    }
  }
}

function cannotRun(file: string, error: unknown): CommandFailure {
  const advice = IS_WINDOWS ? "; put cmd /c before a batch file, npm or a command of the shell" : "";
  return new CommandFailure(ExitCode.USAGE, `cannot run ${file}: ${describeSystemError(error)}${advice}`);
}

/** Refuses a job that could not be stopped when its lock is lost. Call this before waiting for the lock. */
export function requireStoppableJobs(): void {
  orRefuse(requireConfinement);
}

function orRefuse(confine: () => void): void {
  try {
    confine();
  } catch (error) {
    const [reason] = describeSystemError(error).split("\n");
    throw new CommandFailure(
      ExitCode.USAGE,
      `the command was not run, because it could not be stopped if the lock were lost (${reason}); on Windows, install the package koffi next to sundial-kv, or use WSL`,
    );
  }
}

function whenAborted(cause: AbortSignal | undefined, act: () => void, until: AbortSignal): void {
  if (cause?.aborted) act();
  else cause?.addEventListener("abort", act, { signal: until });
}
