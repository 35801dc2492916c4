import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Launch } from "../../test/support/restartable-server.ts";

/** The type that statfs(2) reports for tmpfs, where fdatasync costs nothing. */
const TMPFS_MAGIC = 0x0102_1994;
export const STOP_TIMEOUT_MS = 10_000;

/** A server, or another program that runs beside the benchmark. */
export interface Running {
  readonly name: string;
  readonly pid: number;
  readonly process: ChildProcess;
  /** What it has printed so far. */
  output(): string;
  /** True until the process has ended. */
  isRunning(): boolean;
  /** Sends a signal and waits for the end; a process that does not end on it in time is killed. */
  stop(signal?: NodeJS.Signals): Promise<void>;
}

/**
 * Everything that a benchmark leaves behind if nobody cleans up: its processes and its directory.
 *
 * `close` ends and removes all of it. It is also called when the harness is interrupted, hence without waiting.
 */
export class Workspace {
  /** On a real disk by default, so that fdatasync has its real cost. */
  readonly directory: string;
  private readonly children = new Set<ChildProcess>();
  private logs = 0;
  private wrapper: readonly string[] = [];

  /** @param parent  the directory in which the workspace is created */
  constructor(parent?: string) {
    const onDisk = statfsSync(tmpdir()).type === TMPFS_MAGIC ? "/var/tmp" : tmpdir();
    this.directory = mkdtempSync(join(parent ?? onDisk, "sundial-bench-"));
  }

  /** Makes a directory in the workspace. */
  subdirectory(name: string): string {
    const path = join(this.directory, name);
    mkdirSync(path, { recursive: true });
    return path;
  }

  removeSubdirectory(name: string): void {
    rmSync(join(this.directory, name), { recursive: true, force: true });
  }

  /** Starts a program; what it prints goes to a file of the workspace. */
  start(name: string, command: string, args: readonly string[]): Running {
    const logPath = join(this.directory, `${++this.logs}.log`);
    const log = openSync(logPath, "w");
    const child = this.adopt(spawn(command, args, { stdio: ["ignore", log, log], cwd: this.directory }));
    closeSync(log);
    if (child.pid === undefined) throw new Error(`${name}: ${command} does not start`);
    const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
    return {
      name,
      pid: child.pid,
      process: child,
      isRunning,
      output: () => readFileSync(logPath, "utf8"),
      stop: async (signal = "SIGTERM") => {
        if (!isRunning()) return;
        const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
        const ended = once(child, "exit");
        child.kill(signal);
        await ended;
        clearTimeout(timer);
      },
    };
  }

  /** Returns the `launch` option that runs a server of test/support through `start`. Its whole log counts as `stderr`. */
  launcher(name: string): Launch {
    return (commandLine) => {
      const [command, ...args] = [...this.wrapper, ...commandLine];
      const { pid, process: child, output } = this.start(name, command!, args);
      const ended = once(child, "exit").then(([code, signal]) => ({
        code,
        signal,
        stdout: "",
        // The log is read on demand, because `close` may have removed it before the process exits.
        get stderr() {
          return output();
        },
      }));
      return { pid, process: child, ended, stdout: () => "", stderr: output };
    };
  }

  /** Puts a command in front of each server that `start` launches. It must keep the server's process id. */
  async wrapping<T>(wrapper: readonly string[], start: () => Promise<T>): Promise<T> {
    this.wrapper = wrapper;
    try {
      return await start();
    } finally {
      this.wrapper = [];
    }
  }

  /** Returns the options that put a server's data and process into the workspace. */
  placeFor(name: string): { dataDir: string; launch: Launch } {
    return { dataDir: this.subdirectory(name), launch: this.launcher(name) };
  }

  /** Registers a process, so that `close` kills it. */
  adopt<T extends ChildProcess>(child: T): T {
    this.children.add(child);
    child.once("exit", () => this.children.delete(child));
    child.once("error", () => this.children.delete(child));
    return child;
  }

  close(): void {
    for (const child of this.children) child.kill("SIGKILL");
    this.children.clear();
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
  }
}

export function closedAtExit<T extends Workspace>(workspace: T): T {
  process.on("exit", () => workspace.close());
  return workspace;
}
