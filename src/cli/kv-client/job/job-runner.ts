import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync } from "node:fs";
import type { Socket } from "node:net";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { describeSystemError } from "../../../base/system-error.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import type { Ward } from "./guardian.ts";
import { type JobId, killAll, MARK_VARIABLE, processesOf, signal, startTicks } from "./processes.ts";

/** What a job must not outlive. */
export interface Tenure {
  /** Aborted when the job has to finish. */
  readonly warning: AbortSignal;
  /** Aborted when it has to be gone. */
  readonly signal: AbortSignal;
  /** Until then, unless it is renewed. */
  readonly leftMs: number;
}

export interface JobOptions {
  /** Besides those of this process; undefined removes one. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Default: it reads what this process would. */
  readonly input?: Uint8Array | string;
  /** The job lasts until all that the command has started has ended, too. */
  readonly tenure?: Tenure;
  /** Aborted when the job is to get SIGTERM. */
  readonly stop?: AbortSignal;
}

export interface JobEnd {
  /** As a shell gives it: 128 plus the number of a signal. */
  readonly code: number;
  /** For people: "exit code 3", "SIGKILL". */
  readonly how: string;
  /** The user has asked to stop. */
  readonly wasInterrupted: boolean;
}

const TELL_MS = 100;
const LOOK_MS = 50;
const NOTE_MS = 1_000;
/** From then on: each look reads all processes of the machine, and what is left may run for days. */
const LATER_LOOK_MS = 500;

/** Runs a command, one time after the other, so that none of its processes outlives this one while it works. */
export class JobRunner {
  private readonly context: CommandContext;
  private readonly command: readonly string[];
  private readonly sinceTicks = startTicks();
  private readonly guardian: Socket;

  constructor(context: CommandContext, command: readonly string[]) {
    this.context = context;
    this.command = command;
    const env = { ...process.env, NODE_OPTIONS: "" };
    const child = spawn(process.execPath, [guardianFile()], {
      env,
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    child.on("error", () => {}).unref();
    this.guardian = (child.stdin as Socket).on("error", () => {}).unref();
  }

  /** @throws CommandFailure (the promise) when it cannot be run */
  async run({ env, input, tenure, stop }: JobOptions): Promise<JobEnd> {
    const mark = randomBytes(8).toString("hex");
    // A session of its own would cut the command off from a terminal.
    let job: JobId = { mark, pid: 0, isSession: !hasTerminal() };
    const tell = (): void => this.tell(job, tenure);
    tell();
    const [file, ...args] = this.command;
    const marks = `${process.env[MARK_VARIABLE] ?? ""} ${mark}`.trim();
    const child = spawn(file!, args, {
      env: { ...process.env, ...env, [MARK_VARIABLE]: marks },
      stdio: [input === undefined ? "inherit" : "pipe", "inherit", "inherit"],
      detached: job.isSession,
    });
    job = { ...job, pid: child.pid ?? 0 };
    tell();
    const telling = tenure && setInterval(tell, TELL_MS);
    // The command need not read it.
    child.stdin?.on("error", () => {}).end(input!);
    let isEnding = false;
    const terminate = (): void => {
      isEnding = true;
      for (const pid of processesOf(job, this.sinceTicks)) signal(pid, "SIGTERM");
    };
    const over = new AbortController();
    for (const cause of [tenure?.warning, stop]) whenAborted(cause, terminate, over.signal);
    whenAborted(tenure?.signal, () => killAll(job, this.sinceTicks), over.signal);
    try {
      const ended = this.endOf(child).then(async (end) => {
        if (tenure !== undefined || isEnding) await this.rest(job);
        return end;
      });
      const end = await this.context.io.orInterrupted(ended);
      if (end === undefined) terminate();
      return { ...(end ?? (await ended)), wasInterrupted: end === undefined };
    } finally {
      over.abort();
      clearInterval(telling);
      this.tell(undefined, undefined);
    }
  }

  private tell(job: JobId | undefined, tenure: Tenure | undefined): void {
    const deadline = tenure && { deadlineMs: Number(process.hrtime.bigint()) / 1e6 + tenure.leftMs };
    const ward: Ward = { ...(job && { job }), sinceTicks: this.sinceTicks, ...deadline };
    this.guardian.write(`${JSON.stringify(ward)}\n`);
  }

  private endOf(child: ChildProcess): Promise<Omit<JobEnd, "wasInterrupted">> {
    return new Promise((resolve, reject) => {
      child.on("error", (error) => {
        reject(
          new CommandFailure(ExitCode.USAGE, `cannot run ${this.command[0]}: ${describeSystemError(error)}`),
        );
      });
      child.on("exit", (code, name) =>
        resolve({ code: code ?? 128 + constants.signals[name!], how: name ?? `exit code ${code}` }),
      );
    });
  }

  /** Waits for what the command has left running. */
  private async rest(job: JobId): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += LOOK_MS) {
      const left = processesOf(job, this.sinceTicks);
      if (left.length === 0) return;
      if (waitedMs === NOTE_MS)
        void this.context.note(
          `waiting for what ${this.command[0]} has left running: process ${left.slice(0, 5).join(", ")}`,
        );
      await sleep(waitedMs < NOTE_MS ? LOOK_MS : LATER_LOOK_MS);
    }
  }
}

function whenAborted(cause: AbortSignal | undefined, act: () => void, until: AbortSignal): void {
  if (cause?.aborted) act();
  else cause?.addEventListener("abort", act, { signal: until });
}

/** `dist/` has it. This module runs there as a part of the program's one file, and from `src/` in tests. */
function guardianFile(): string {
  const paths = ["./job/guardian.js", "../../../../dist/cli/kv-client/job/guardian.js"];
  return paths.map((path) => fileURLToPath(new URL(path, import.meta.url))).find(existsSync)!;
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}
