import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { readLines } from "../../base/read-lines.ts";
import { errnoOf } from "../../base/system-error.ts";
import { fileError } from "../file-system.ts";

/** A program and its arguments. */
export type Program = readonly [path: string, args: readonly string[]];

interface Running {
  readonly child: ChildProcess;
  /** The callbacks of the unanswered requests, oldest first. */
  readonly waiting: { resolve(response: string): void; reject(error: Error): void }[];
}

const IDLE_MS = 30_000;
/** How long to wait before restarting a program that has failed, so that a broken program is not started for each call. */
const RESTART_MS = 1_000;
const TEMPORARY_FAILURES = new Set(["EAGAIN", "ENOMEM", "EMFILE", "ENFILE"]);

/**
 * A child process that answers each line of its input with one line. It starts on demand, and ends when it is idle or
 * when this process ends.
 */
export class HelperProcess {
  private readonly program: Program;
  private running: Running | undefined;
  private failedAtMs = -Infinity;

  constructor(program: Program) {
    this.program = program;
  }

  /**
   * Returns the response, or undefined if the program does not work on this machine.
   * @throws `EAGAIN` if the process was killed, or could not start for lack of resources
   */
  async ask(request: string): Promise<string | undefined> {
    if (performance.now() - this.failedAtMs <= RESTART_MS) return undefined;
    try {
      this.running ??= this.start();
      const { child, waiting } = this.running;
      child.ref();
      child.stdin?.write(`${request}\n`);
      return await new Promise((resolve, reject) => waiting.push({ resolve, reject }));
    } catch (error) {
      if (TEMPORARY_FAILURES.has(errnoOf(error) ?? "")) throw fileError("EAGAIN");
      this.failedAtMs = performance.now();
      return undefined;
    }
  }

  /** Starts the program in its own session, so that Ctrl-C does not end it while the server still needs it. */
  private start(): Running {
    const child = spawn(...this.program, {
      cwd: "/",
      env: {},
      stdio: ["pipe", "pipe", "ignore"],
      detached: true,
    });
    const waiting: Running["waiting"] = [];
    const fail = (error: Error): void => {
      if (this.running?.child === child) this.running = undefined;
      for (const { reject } of waiting.splice(0)) reject(error);
    };
    child.on("error", fail);
    child.on("exit", (_, signal) => fail(fileError(signal === null ? "EIO" : "EAGAIN")));
    // A write fails only if the process is gone, which the listeners above handle.
    child.stdin?.on("error", () => {});
    if (child.pid !== undefined) this.readResponses({ child, waiting });
    return { child, waiting };
  }

  private readResponses({ child, waiting }: Running): void {
    const idleTimer = setTimeout(() => {
      if (waiting.length > 0 || this.running?.child !== child) return;
      this.running = undefined;
      child.stdin!.end();
    }, IDLE_MS).unref();
    readLines((child.stdout as Socket).unref(), (line) => {
      waiting.shift()?.resolve(line);
      idleTimer.refresh();
      if (waiting.length === 0) child.unref();
    });
  }
}
