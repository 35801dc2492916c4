import { type Outcome, type RunningProgram, start } from "./child-programs.ts";
import { eventually } from "./eventually.ts";

const EXIT_INTERNAL_ERROR = 1;
const CRASH_SIGNALS: readonly string[] = ["SIGABRT", "SIGBUS", "SIGILL", "SIGSEGV", "SIGTRAP"];

export type Launch = (command: readonly string[]) => RunningProgram;

export interface ProcessOptions {
  /** A command that runs the server, such as strace with its flags. */
  readonly wrapper?: readonly string[];
  /** Creates the process, and so decides its environment and where its log goes. Default: `start`. */
  readonly launch?: Launch;
}

/**
 * A server in its own process, which can be killed and started again.
 *
 * The benchmarks use the subclasses too, so a subclass must not add settings that only suit tests.
 */
export abstract class RestartableServer {
  readonly name: string;
  /** One entry for each start, oldest first. */
  readonly runs: RunningProgram[] = [];
  private readonly wrapper: readonly string[];
  private readonly launch: Launch;
  /** The runs whose exit the caller has waited for, and so has expected. */
  private readonly awaited = new Set<RunningProgram>();

  constructor(name: string, { wrapper = [], launch = start }: ProcessOptions) {
    this.name = name;
    this.wrapper = wrapper;
    this.launch = launch;
  }

  protected abstract get unwrappedCommand(): string[];

  get command(): string[] {
    return [...this.wrapper, ...this.unwrappedCommand];
  }

  get hasStarted(): boolean {
    return this.runs.length > 0;
  }

  /** The process of the latest start. */
  get program(): RunningProgram {
    if (!this.hasStarted) throw new Error(`${this.name} was never started`);
    return this.runs.at(-1)!;
  }

  get isRunning(): boolean {
    if (!this.hasStarted) return false;
    const { exitCode, signalCode } = this.program.process;
    return exitCode === null && signalCode === null;
  }

  get pid(): number {
    if (!this.isRunning) throw new Error(`${this.name} is not running`);
    return this.program.pid;
  }

  /** The log since the latest start. */
  get stderr(): string {
    return this.runs.at(-1)?.stderr() ?? "";
  }

  /** The logs of all starts. */
  get allStderr(): string {
    return this.runs.map((run) => run.stderr()).join("");
  }

  /** @param flags  further flags, for this start only */
  start(flags: readonly string[] = []): void {
    if (this.isRunning) throw new Error(`${this.name} is already running`);
    this.runs.push(this.launch([...this.command, ...flags]));
  }

  /** Waits for a matching line in the log since the latest start. */
  line(pattern: RegExp): Promise<string> {
    return eventually(`${this.name} logs ${pattern}`, () =>
      this.stderr.split("\n").find((line) => pattern.test(line)),
    );
  }

  /** Closes the reading end of the server's standard error. */
  closeStderr(): void {
    this.program.process.stderr?.destroy();
  }

  /** Sends a signal. It has no effect if the process has already exited. */
  signal(signal: NodeJS.Signals): void {
    this.program.process.kill(signal);
  }

  /** Sends a signal, and waits for the process to exit. */
  kill(signal: NodeJS.Signals): Promise<Outcome> {
    this.signal(signal);
    return this.isRunning ? this.ended() : this.program.ended;
  }

  /** Like `kill`, but sends SIGKILL if the process is still running after `timeoutMs`. */
  killWithin(timeoutMs: number, signal: NodeJS.Signals): Promise<Outcome> {
    const timer = setTimeout(() => this.signal("SIGKILL"), timeoutMs);
    return this.kill(signal).finally(() => clearTimeout(timer));
  }

  /** @throws Error if a run has crashed, and the caller has not waited for its exit */
  requireNoCrash(): void {
    for (const run of this.runs.filter((one) => !this.awaited.has(one))) {
      const { exitCode, signalCode } = run.process;
      if (exitCode === EXIT_INTERNAL_ERROR || CRASH_SIGNALS.includes(signalCode ?? ""))
        throw new Error(
          `${this.name} has crashed (${signalCode ?? `exit code ${exitCode}`}):\n${run.stderr()}`,
        );
    }
  }

  ended(): Promise<Outcome> {
    this.awaited.add(this.program);
    return this.program.ended;
  }
}
