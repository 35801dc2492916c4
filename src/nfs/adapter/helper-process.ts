import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";

/** A program and its arguments. */
export type Program = readonly [path: string, args: readonly string[]];

interface Running {
  readonly child: ChildProcess;
  /** The callbacks of the unanswered requests, oldest first. */
  readonly waiting: ((response: string | undefined) => void)[];
}

const IDLE_MS = 30_000;
/** How long to wait before restarting a program that has failed, so that a broken program is not started for each call. */
const RESTART_MS = 1_000;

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

  /** Returns the response, or undefined if the program has failed. */
  async ask(request: string): Promise<string | undefined> {
    if (performance.now() - this.failedAtMs > RESTART_MS) this.running ??= this.start();
    if (this.running === undefined) return undefined;
    const { child, waiting } = this.running;
    (child.stdout as Socket).ref();
    child.stdin!.write(`${request}\n`);
    return new Promise((resolve) => waiting.push(resolve));
  }

  private start(): Running | undefined {
    const child = this.spawn();
    if (child === undefined) {
      this.failedAtMs = performance.now();
      return undefined;
    }
    const output = child.stdout as Socket;
    const waiting: Running["waiting"] = [];
    const idleTimer = setTimeout(() => {
      if (waiting.length > 0 || this.running?.child !== child) return;
      this.running = undefined;
      child.stdin!.end();
    }, IDLE_MS).unref();
    createInterface({ input: output }).on("line", (line) => {
      waiting.shift()?.(line);
      idleTimer.refresh();
      if (waiting.length === 0) output.unref();
    });
    output.on("close", () => {
      if (this.running?.child !== child) return;
      this.running = undefined;
      this.failedAtMs = performance.now();
      for (const resolve of waiting.splice(0)) resolve(undefined);
    });
    return { child, waiting };
  }

  /** Starts the program in its own session, so that Ctrl-C does not end it while the server still needs it. */
  private spawn(): ChildProcess | undefined {
    try {
      const child = spawn(...this.program, {
        cwd: "/",
        env: {},
        stdio: ["pipe", "pipe", "ignore"],
        detached: true,
      });
      // Every failure also closes the program's output, which `start` handles.
      for (const emitter of [child, child.stdin]) emitter?.on("error", () => {});
      child.unref();
      return child.pid === undefined ? undefined : child;
    } catch {
      // The permission model of Node.js can forbid child processes.
      return undefined;
    }
  }
}
